import Backup
import Bytes
import CommandSupport
import Mirror
import Model
import Platform
import ReplicaControl
import Locks

/// Counts what `weed mirror resolve` or `refill` does with files, and saves the versions that lose.
///
/// In a dry run, it lists each file in the preview instead of saving anything.
final class ResolutionAccount: ResolutionOutput {
    /// The most files of a volume that are remembered; beyond it, a retry may count a file again.
    private static let rememberedLimit = 1 << 20

    private struct Tally {
        var counts: [Resolution: Int] = [:]
        var objects: [Resolution: Int] = [:]
        /// The latest volume.
        var volume: VolumeID = 0
        /// The keys and cookies of that volume's counted files, which a retry must not count again.
        var noted: Set<[UInt64]> = []
    }

    private struct Files {
        var saver: RecordSaver?
        /// The lists that have been created, by their paths.
        var lists: [String: any DiskFile] = [:]
        /// The lines that each list does not have yet.
        var lines: [String: [UInt8]] = [:]
    }

    private let directory: String?
    private let preview: Preview?
    private let tally = Mutex(Tally())
    private let files = Mutex(Files())
    /// The file that lists the deletes which were not applied; each run has its own.
    let listPath: String
    /// The file that lists the deletes of objects which were not applied.
    let objectListPath: String

    /// Creates an account; the directory is created at once unless `isLazy`.
    init(directory: String? = nil, isLazy: Bool = false, preview: Preview? = nil) throws {
        self.directory = directory
        self.preview = preview
        let time = WallClock.nanoseconds / 1_000_000
        listPath = "\(directory ?? ".")/deletes-\(time).txt"
        objectListPath = "\(directory ?? ".")/deleted-objects-\(time).jsonl"
        if let directory, !isLazy {
            try files.withLock { $0.saver = try RecordSaver(directory: directory) }
        }
    }

    subscript(resolution: Resolution) -> Int { tally.withLock { $0.counts[resolution] ?? 0 } }

    func objects(_ resolution: Resolution) -> Int { tally.withLock { $0.objects[resolution] ?? 0 } }

    /// One line for each outcome, with its number of files or objects.
    var lines: [String] {
        Resolution.allCases.flatMap { resolution in
            [(self[resolution], "file"), (objects(resolution), "object")].filter { $0.0 > 0 }.map {
                "\(Quantity.count($0.0, $0.1)) \(resolution.text)"
            }
        }
    }

    func write(to json: inout JSONWriter) {
        for resolution in Resolution.allCases { json.field(resolution.field, self[resolution]) }
        for resolution in Resolution.allCases where objects(resolution) > 0 {
            json.field(resolution.objectField, objects(resolution))
        }
    }

    /// Runs `body` with the saver and the directory, and creates those first if necessary.
    private func withFiles(_ body: @Sendable (inout Files, RecordSaver, String) throws -> Void)
        throws(StepError)
    {
        guard let directory else { preconditionFailure("only a run with a directory saves files") }
        do {
            try files.withLock { files in
                let saver = try files.saver ?? RecordSaver(directory: directory)
                files.saver = saver
                try body(&files, saver, directory)
            }
        } catch {
            throw StepError(.refused, "cannot save a file: \(error)")
        }
    }

    func save(
        _ piece: PeerReadReply.Piece, at offset: UInt64, of volume: VolumeID, isFromPrimary: Bool
    ) throws(StepError) {
        try withFiles { _, saver, _ in
            try saver.take(
                piece, at: offset, of: volume, into: isFromPrimary ? "replaced" : "conflicts")
        }
    }

    func save(
        _ bytes: ByteBuffer, at offset: UInt64, of object: ResolvedObject, isFromPrimary: Bool
    )
        throws(StepError)
    {
        let folder = "\(isFromPrimary ? "replaced" : "conflicts")/\(object.bucket)/"
        try withFiles { _, saver, _ in
            try saver.take(
                bytes, at: offset, of: object.size, id: object.id, tag: object.tag,
                as: Array(folder.utf8) + object.name)
        }
    }

    func sync() throws(StepError) {
        try withFiles { files, saver, directory in
            try saver.sync()
            for (path, lines) in exchange(&files.lines, with: [:]) {
                let list = try files.lists[path] ?? PosixDisk().open(path, .create)
                files.lists[path] = list
                try unsafe list.write(lines.span.bytes, at: list.length())
                try list.sync()
                try PosixDisk().syncDirectory(directory)
            }
        }
    }

    func note(_ resolution: Resolution, of file: FileID) {
        guard count(resolution, of: file, isObject: false) else { return }
        preview?.add(file.description, volume: file.volume) { "would be \(resolution.text)" }
        if resolution == .unapplied { list(file.description, in: listPath) }
    }

    func note(_ resolution: Resolution, of object: ResolvedObject) {
        guard count(resolution, of: object.id, isObject: true) else { return }
        preview?.add(object.quoted, volume: object.id.volume) { "would be \(resolution.text)" }
        guard resolution == .unapplied else { return }
        var json = JSONWriter()
        json.object {
            $0.field("bucket", object.bucket.description)
            $0.field("key", String(decoding: object.name, as: UTF8.self))
        }
        list(json.text, in: objectListPath)
    }

    private func list(_ line: String, in path: String) {
        guard directory != nil else { return }
        files.withLock { $0.lines[path, default: []] += "\(line)\n".utf8 }
    }

    /// Counts an outcome, and returns `false` if an earlier attempt has counted it.
    private func count(_ resolution: Resolution, of file: FileID, isObject: Bool) -> Bool {
        tally.withLock { tally in
            if tally.volume != file.volume || tally.noted.count >= Self.rememberedLimit {
                tally.volume = file.volume
                tally.noted = []
            }
            // A change that was applied does not come up in a retry, so it need not be remembered.
            let isApplied = resolution == .copied || resolution == .deleted
            guard isApplied || tally.noted.insert([file.key, UInt64(file.cookie)]).inserted else {
                return false
            }
            if isObject {
                tally.objects[resolution, default: 0] += 1
            } else {
                tally.counts[resolution, default: 0] += 1
            }
            return true
        }
    }
}

extension Resolution {
    fileprivate var text: String {
        switch self {
        case .copied: "copied to the primary"
        case .deleted: "deleted on the primary, and saved in replaced/"
        case .saved: "saved in conflicts/, because the primary's state wins"
        case .discarded: "discarded"
        case .revived: "left on the primary, although deleted on this site"
        case .unapplied: "left on the primary and listed, because only this site has the delete"
        case .uncertain: "saved in conflicts/, because a client of the primary may have deleted it"
        }
    }

    fileprivate var objectField: String { "\(self)Objects" }

    fileprivate var field: String {
        switch self {
        case .copied: "copiedFiles"
        case .deleted: "deletedFiles"
        case .saved: "savedFiles"
        case .discarded: "discardedFiles"
        case .revived: "discardedDeletes"
        case .unapplied: "listedDeletes"
        case .uncertain: "uncertainFiles"
        }
    }
}
