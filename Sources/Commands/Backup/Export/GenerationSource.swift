import BucketMessages
import ClusterClient
import Bytes
import Locks
package import Model
package import Needles
import Platform

/// Exports from one generation of a backup directory, which is not pruned meanwhile.
package final class GenerationSource: ExportSource {
    private let reader: GenerationReader
    private let backups: [VolumeBackup]
    /// Why volumes of the generation may be missing from ``backups``.
    private var omissions: [String] = []
    /// What is wrong with each volume that has been opened.
    private var damage: [VolumeID: String?] = [:]
    private let chunks = ChunkVolumes()

    /// Selects the volumes that a restore of the generation would take.
    package init(_ directory: BackupDirectory, generation: Int, scope: VolumeScope) throws {
        reader = try GenerationReader(directory, generation)
        let expected = try ExpectedVolumes(generation: generation, scope: scope, in: directory)
        let failures = Mutex<[String]>([])
        backups = try reader.backups(of: expected) { id, result in
            guard case .failure(let error) = result else { return }
            failures.withLock { $0.append("volume \(id): \(error)") }
        }
        omissions = failures.withLock { $0 }
        do { try reader.checkCoverage(of: expected) } catch { omissions.append("\(error)") }
    }

    package var volumes: [VolumeName] { backups.map(\.name) }

    package var gap: String? { Self.text(omissions + damage.values.compactMap(\.self).sorted()) }

    private static func text(_ problems: [String]) -> String? {
        problems.isEmpty ? nil : problems.listed(8, separator: "; ")
    }

    package func replicas(_ index: Int) -> [ExportReplica] {
        [ExportReplica { [self] in try open(backups[index]) }]
    }

    package func assemble(_ manifest: ChunkManifest, of id: FileID) throws -> ExportContent {
        try chunks.assemble(manifest) { [self] in try open(reader.backup(of: $0)) }
    }

    /// Opens the part of a data file that the generation had; later ones may have appended to it.
    private func open(_ backup: VolumeBackup) throws -> ReadOnlyVolume {
        guard let content = backup.content else { throw NeedleError.invalid("it was deleted") }
        let path = reader.directory.history(of: backup.volume).path(of: content.file)
        let file = try FilePrefix(PosixDisk().open(path, .read), length: content.length)
        if damage[backup.volume] == nil {
            // Only the checksum shows that a truncation has brought back earlier versions.
            let isIntact =
                try file.length() == content.length
                && (try? VolumeImage.checksum(of: path, 0..<content.length)) == content.checksum
            let problem = isIntact ? content.loss : "\(path) has changed since it was backed up"
            damage.updateValue(
                problem.map { "volume \(backup.volume): \($0)" }, forKey: backup.volume)
        }
        return try ReadOnlyVolume(backup.name, data: file, rows: nil)
    }

    /// Returns the objects of a bucket, whose collection must be the scope.
    package func objects(_ objects: ObjectSelection) throws -> any ObjectSupply {
        guard let names = volumes.first(where: { CollectionKind($0.collection).holdsNames }) else {
            throw ClientFailure(
                "generation \(reader.number) lacks the names of bucket \(objects.bucket)"
                    + (gap.map { ": \($0)" } ?? ""))
        }
        // An object without its data fails by itself, so the other volumes only explain that.
        for omission in omissions { reader.directory.console.notice(omission) }
        let supply = try DirectoryObjects(objects, in: self)
        return SavedObjects(supply: supply, damage: damage[names.id] ?? nil)
    }

    /// The objects of a generation, which may be missing or outdated if their names have damage.
    private struct SavedObjects: ObjectSupply {
        let supply: DirectoryObjects
        let damage: String?

        func forEachObject(_ body: (NameRecord) throws -> Bool) throws -> String? {
            try supply.forEachObject(body) ?? damage
        }

        func read(_ record: NameRecord, _ consume: (ByteBuffer) throws -> Void) throws {
            try supply.read(record, consume)
        }
    }
}

extension BackupDirectory {
    /// The volumes of which any generation has a copy.
    package var savedVolumes: [VolumeName] {
        ((try? volumes()) ?? []).compactMap { try? history(of: $0).newestWithContent()?.name }
    }
}
