import Backup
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
        /// The latest volume.
        var volume: VolumeID = 0
        /// The keys and cookies of that volume's counted files, which a retry must not count again.
        var noted: Set<[UInt64]> = []
    }

    private struct Files {
        var saver: RecordSaver?
        /// The file at ``listPath``, once it has been created.
        var list: (any DiskFile)?
        /// The lines that the list does not have yet.
        var lines: [UInt8] = []
    }

    private let directory: String?
    private let preview: Preview?
    private let tally = Mutex(Tally())
    private let files = Mutex(Files())
    /// The file that lists the deletes which were not applied; each run has its own.
    let listPath: String

    /// Creates an account; the directory is created at once unless `isLazy`.
    init(directory: String? = nil, isLazy: Bool = false, preview: Preview? = nil) throws {
        self.directory = directory
        self.preview = preview
        listPath = "\(directory ?? ".")/deletes-\(WallClock.nanoseconds / 1_000_000).txt"
        if let directory, !isLazy {
            try files.withLock { $0.saver = try RecordSaver(directory: directory) }
        }
    }

    subscript(resolution: Resolution) -> Int { tally.withLock { $0.counts[resolution] ?? 0 } }

    /// One line for each outcome, with its number of files.
    var lines: [String] {
        Resolution.allCases.filter { self[$0] > 0 }.map {
            "\(Quantity.count(self[$0], "file")) \($0.text)"
        }
    }

    func write(to json: inout JSONWriter) {
        for resolution in Resolution.allCases { json.field(resolution.field, self[resolution]) }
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

    func sync() throws(StepError) {
        try withFiles { [listPath] files, saver, directory in
            try saver.sync()
            guard !files.lines.isEmpty else { return }
            let list = try files.list ?? PosixDisk().open(listPath, .create)
            files.list = list
            let lines = exchange(&files.lines, with: [])
            try unsafe list.write(lines.span.bytes, at: list.length())
            try list.sync()
            try PosixDisk().syncDirectory(directory)
        }
    }

    func note(_ resolution: Resolution, of file: FileID) {
        let isNew = tally.withLock { tally in
            if tally.volume != file.volume || tally.noted.count >= Self.rememberedLimit {
                tally.volume = file.volume
                tally.noted = []
            }
            // A change that was applied does not come up in a retry, so it need not be remembered.
            let isApplied = resolution == .copied || resolution == .deleted
            guard isApplied || tally.noted.insert([file.key, UInt64(file.cookie)]).inserted else {
                return false
            }
            tally.counts[resolution, default: 0] += 1
            return true
        }
        guard isNew else { return }
        preview?.add(file.description, volume: file.volume) { "would be \(resolution.text)" }
        if resolution == .unapplied, directory != nil {
            files.withLock { $0.lines += "\(file)\n".utf8 }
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
