import ClusterClient
import Model
import Needles
import Platform
import Locks
import VolumeCopy

/// The target of a transfer into a backup, which saves its progress so that a later run can resume.
final class PartialCopy: TransferTarget {
    /// The saved progress of a transfer.
    struct State: Codable, Sendable {
        /// The end of the source's data file when the transfer began or was last resumed.
        var source: SourcePosition
        /// The range of the source's data file that has been copied and synced.
        var start, synced: UInt64
    }

    private static let stateName = "state.json"

    let copy: DetachedCopy
    private let folder: String
    private let disk: any Disk
    private let syncInterval: Duration
    private let state: Mutex<(saved: State, at: ContinuousClock.Instant)>

    /// Returns the progress that an earlier run saved, or `nil` if it is missing or unreadable.
    static func state(in history: VolumeHistory) -> State? {
        try? RecordFile.read(State.self, at: "\(history.incoming)/\(stateName)", on: history.disk)
    }

    /// Opens the copy, keeping the bytes that `state` records as synced.
    init(_ state: State, of name: VolumeName, in history: VolumeHistory, syncInterval: Duration)
        throws
    {
        if state.synced == state.start { try history.discardIncoming() }
        folder = history.incoming
        disk = history.disk
        self.syncInterval = syncInterval
        try history.disk.makeDirectories(folder)
        copy = try DetachedCopy(
            in: folder, name, start: state.start, keeping: state.synced - state.start, on: disk)
        self.state = Mutex((state, .now))
    }

    func grow(to length: UInt64) {}

    func write(_ bytes: [UInt8], at offset: UInt64) throws(NeedleError) {
        try copy.write(bytes, at: offset)
        var (next, at) = state.withLock { $0 }
        guard ContinuousClock.now - at >= syncInterval else { return }
        // Record no progress beyond `source.length`. A resumed run checks that the source is
        // unchanged only up to that offset.
        next.synced = min(offset + UInt64(bytes.count), next.source.length)
        try copy.sync()
        do {
            try RecordFile.write(next, to: PartialCopy.stateName, in: folder, on: disk)
        } catch {
            throw (error as? DiskError)?.isNoSpace == true ? .diskFull("\(error)") : .io("\(error)")
        }
        state.withLock { [next] in $0 = (next, .now) }
    }

    func writeIndex(_ bytes: [UInt8], at offset: UInt64) throws(NeedleError) {
        try copy.writeIndex(bytes, at: offset)
    }

    func replace(_ key: NeedleKey, with record: [UInt8]) throws(NeedleError) -> Bool {
        try copy.replace(key, with: record)
    }
}
