package import Bytes
package import ClusterClient
package import Model
import Needles
import Platform
package import ReplicaControl

/// Saves raw records from a replica as local files that are named by their ids, for
/// `weed mirror resolve`.
package final class RecordSaver {
    /// The most files of a volume that are remembered; beyond it, a retry may save a file again
    /// under a second name.
    private static let rememberedLimit = 1 << 20

    private let target: DirectoryTarget
    private var writer: ExportWriter
    /// The pieces of a large record that have arrived so far.
    private var spool: (any DiskFile)?

    /// The files of the latest volume that are saved, so that a retry of that volume does not save
    /// them twice.
    ///
    /// Each is identified by its key, cookie, checksum and length.
    private var saved: (volume: VolumeID, files: Set<[UInt64]>) = (0, [])

    package init(directory: String) throws(ClientFailure) {
        target = try DirectoryTarget(directory)
        writer = ExportWriter(target)
    }

    /// Takes a record, or the piece at `offset` of a larger one, for the subdirectory `folder`.
    package func take(
        _ piece: PeerReadReply.Piece, at offset: UInt64, of volume: VolumeID, into folder: String
    ) throws {
        let file = try spool ?? ScratchDirectory.namelessFile()
        spool = file
        let bytes = piece.bytes
        try unsafe file.write(bytes.span.bytes, at: offset)
        guard offset + UInt64(bytes.count) >= piece.length else { return }
        let record = DetachedRecord(of: volume, version: piece.version) { offset, count in
            var part = [UInt8](repeating: 0, count: count)
            let read = unsafe part.withUnsafeMutableBytes {
                try? unsafe file.read(into: $0, at: offset)
            }
            return read == count ? part : nil
        }
        guard let needle = try record?.read() else {
            throw ClientFailure("a record has no valid header")
        }
        let version = [needle.id, UInt64(needle.cookie), UInt64(needle.checksum), piece.length]
        let id = FileID(volume: volume, key: needle.id, cookie: needle.cookie)
        try once(version, in: volume) { try save(needle, as: id, in: folder) }
    }

    /// Takes the next bytes of an object, and saves it at `path` once it has its `size`.
    ///
    /// `id` is that of the object's record, and `tag` identifies the version.
    package func take(
        _ bytes: ByteBuffer, at offset: UInt64, of size: UInt64, id: FileID, tag: UInt64,
        as path: [UInt8]
    ) throws {
        let file = try spool ?? ScratchDirectory.namelessFile()
        spool = file
        let piece = Array(bytes.readableBytesView)
        try unsafe file.write(piece.span.bytes, at: offset)
        guard offset + UInt64(piece.count) == size else { return }
        try file.truncate(to: size)
        try once([id.key, tag], in: id.volume) {
            try writer.save(.file(file), as: path, id: id, modified: nil)
        }
    }

    /// Runs `save`, unless it has succeeded for this version of a file.
    private func once(_ version: [UInt64], in volume: VolumeID, _ save: () throws -> Void) throws {
        if saved.volume != volume || saved.files.count >= Self.rememberedLimit {
            saved = (volume, [])
        }
        guard !saved.files.contains(version) else { return }
        try save()
        saved.files.insert(version)
    }

    /// Writes a record's content under the first free name, decompressed if possible.
    private func save(_ needle: StoredNeedle, as id: FileID, in folder: String) throws {
        var content = ExportContent.stored(needle.body)
        var suffix = needle.isChunkManifest ? ".manifest" : ""
        if try needle.holdsGzip() {
            do { content = try .decompressed(needle.body) } catch is InflateError {
                suffix += ".gz"
            }
        }
        let name = needle.name.flatMap {
            Array($0.readableBytesView).split(separator: UInt8(ascii: "/")).last
        }
        let wanted =
            Array("\(folder)/\(id)".utf8)
            + (name.map { [UInt8(ascii: "_")] + ExportPath.portable(Array($0)) } ?? [])
        try writer.save(content, as: wanted, suffix: suffix, id: id, modified: needle.lastModified)
    }

    /// Makes the saved files durable.
    package func sync() throws { _ = try target.finish(.someVolumes) }
}
