internal import ClusterClient
internal import Model
internal import Needles
internal import Platform
internal import Synchronization

/// A transfer into a backup that the next run can continue.
final class PartialCopy: TransferTarget {
    /// How far it has come.
    struct State: Codable, Sendable {
        /// The source when the transfer began or was last continued.
        var source: SourcePosition
        /// The offsets in the source's data file between which the bytes here are durable.
        var start, synced: UInt64
    }

    private static let stateName = "state.json"

    let copy: DetachedCopy
    private let folder: String
    private let disk: any Disk
    private let syncInterval: Duration
    private let state: Mutex<(saved: State, at: ContinuousClock.Instant)>

    /// What an earlier run has left; `nil` if nothing usable.
    static func state(in history: VolumeHistory) -> State? {
        try? RecordFile.read(State.self, at: "\(history.incoming)/\(stateName)", on: history.disk)
    }

    /// Keeps the bytes that `state` vouches for.
    init(_ state: State, of name: VolumeName, in history: VolumeHistory, syncInterval: Duration)
        throws
    {
        if state.synced == state.start { try history.discardIncoming() }
        (folder, disk) = (history.incoming, history.disk)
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
        // the anchor says nothing about what lies behind it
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
