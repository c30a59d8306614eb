package import ClusterClient
package import Model
package import Needles

/// Exports from local data directories, and takes the current replica of each volume.
package final class DirectorySource: ExportSource {
    /// Returns the replicas of any volume that holds a chunk of an exported file.
    package typealias Locator = (VolumeID) throws -> [VolumeOnDisk]

    /// The most volumes that a refusal explains.
    private static let explainedVolumes = 3

    private let chosen: [[VolumeOnDisk]]
    private let isForced: Bool
    private let locate: Locator
    private let chunks = ChunkVolumes()
    package let gap: String?

    private init(
        _ chosen: [[VolumeOnDisk]], gap: String?, isForced: Bool, locate: @escaping Locator
    ) {
        self.chosen = chosen
        self.gap = gap
        self.isForced = isForced
        self.locate = locate
    }

    /// Creates a source of files, or throws if a newer replica may be missing, unless `isForced`.
    package convenience init(
        _ replicas: [VolumeOnDisk], gap: String? = nil, isForced: Bool, console: any Console,
        locate: @escaping Locator
    ) throws {
        let found = DirectorySource.byVolume(replicas).map { DiskReplicas($0, isForced: isForced) }
        for warning in try DirectorySource.judge(found, isForced: isForced) {
            console.notice(warning)
        }
        self.init(found.map(\.usable), gap: gap, isForced: isForced, locate: locate)
    }

    /// Creates a source of a bucket, or throws if newer names may be missing, unless `isForced`.
    ///
    /// Chunks never change, so every replica of a data volume may supply those that it has.
    package convenience init(
        _ bucket: BucketName, among replicas: [VolumeOnDisk], isForced: Bool, console: any Console
    ) throws {
        func grouped(in collection: String) -> [[VolumeOnDisk]] {
            DirectorySource.byVolume(replicas.filter { $0.name.collection == collection })
        }
        var names = grouped(in: bucket.namesCollection).map { DiskReplicas($0, isForced: isForced) }
        // A disk that was away can still have the names of a deleted bucket of this name.
        if names.dropLast().allSatisfy({ $0.doubt != nil }) { names = Array(names.suffix(1)) }
        for warning in try DirectorySource.judge(names, isForced: isForced) {
            console.notice(warning)
        }
        self.init(
            names.map(\.usable) + grouped(in: bucket.dataCollection), gap: nil, isForced: isForced
        ) { _ in [] }
    }

    private static func byVolume(_ replicas: [VolumeOnDisk]) -> [[VolumeOnDisk]] {
        Dictionary(grouping: replicas, by: \.name).values.sorted {
            ($0[0].name.id, $0[0].name.collection) < ($1[0].name.id, $1[0].name.collection)
        }
    }

    /// Throws if a volume is in doubt, or returns a warning for each if the export `isForced`.
    ///
    /// The refusal precedes all output, because a repeated export keeps the files that are there.
    @discardableResult
    private static func judge(_ found: [DiskReplicas], isForced: Bool) throws -> [String] {
        let doubts = found.compactMap { replicas in
            replicas.doubt.map { "volume \(replicas.usable[0].name.id) may be out of date: \($0)" }
        }
        guard !isForced, !doubts.isEmpty else { return doubts }
        let more = doubts.count - explainedVolumes
        var reasons = Array(doubts.prefix(explainedVolumes))
        if more > 0 { reasons.append("so may \(Quantity.count(more, "other volume"))") }
        let remedy =
            "Give -dir the disks of all servers, or use -master. If the other disks are lost, "
            + "add -force, which may export deleted files and old versions"
        throw ClientFailure("\(reasons.joined(separator: "; ")). \(remedy)")
    }

    package var volumes: [VolumeName] { chosen.map { $0[0].name } }

    package func replicas(_ index: Int) -> [ExportReplica] {
        chosen[index].map { ExportReplica(open: $0.openReadOnly) }
    }

    package func assemble(_ manifest: ChunkManifest, of id: FileID) throws -> ExportContent {
        try chunks.assemble(manifest) { [locate, isForced] id in
            let found = DiskReplicas(try locate(id), isForced: isForced)
            try DirectorySource.judge([found], isForced: isForced)
            return try OpenReplicas(found.usable.map { ExportReplica(open: $0.openReadOnly) })
                .primary
        }
    }
}
