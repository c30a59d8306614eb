import Log
import Model
import Needles
import Platform
import Locks

/// Identifies a needle by volume and key, ignoring its cookie.
struct NeedleRef: Hashable, Sendable {
    let volume: VolumeID
    let key: NeedleKey

    init(_ id: FileID) {
        volume = id.volume
        key = id.key
    }
}

/// Stores hints, and serializes the changes of each file, in compatibility mode.
///
/// A hint marks a file that may differ between replicas, and is written before the client sees the
/// failure. Replay sends the file's current local state to the other replicas, so it is safe to
/// replay a hint twice, late, or after further changes.
///
/// This server *leads* a change that it received from a client and sends to the other replicas, and
/// *follows* a change that another server leads. Each change that it leads occupies a *slot* in the
/// ``InFlightTable``. Methods may be called on any thread.
package final class HintLog: Sendable {
    /// The maximum number of pending hints; at the limit, this server refuses to lead changes.
    static let hintLimit = 1 << 20
    /// The maximum number of changes that wait for one file.
    static let waiterLimit = 1024
    /// The record count above which the hint file is compacted, if most records are obsolete.
    static let rewriteRecords = 4096

    /// A change that waits for an earlier change of the same file.
    struct Waiter {
        let id: FileID
        let start: @Sendable (Int) -> Void
    }

    struct State {
        /// The hint file; owned by the disk thread while `isWriting` is set.
        var file: HintFile
        /// The crash-recovery table; `nil` if it could not be mapped, in which case interrupted
        /// changes get no hints.
        var inFlight: InFlightTable?
        /// The needles that this server has locked, each with the changes that wait for the lock.
        ///
        /// A needle is locked for a replay, or for a change that this server leads. If the needle
        /// is also in ``following``, even the first change is still waiting, for the other server's
        /// change to end.
        var leading: [NeedleRef: [Waiter]] = [:]
        /// The number of in-flight changes per needle that other servers lead.
        var following: [NeedleRef: Int] = [:]
        /// The slots reserved for changes that wait for a change in ``following``.
        var reserved: [NeedleRef: Int] = [:]
        /// The needles being replayed, and whether each got a new hint during the replay.
        var replaying: [NeedleRef: Bool] = [:]
        /// The needles whose change has lost a conflict, and will be retried.
        var pausing: Set<NeedleRef> = []
        var hints: [Hint: UInt64] = [:]
        /// The number of hints per volume.
        var counts: [VolumeID: Int] = [:]
        var copied = CopiedVolumes()
        var versions = ChangeVersions()
        var freeSlots: [Int] = []
        var changes: [HintFile.Change] = []
        var waiting: [@Sendable () -> Void] = []
        var isWriting = false
    }

    let state: Mutex<State>
    let pool: WorkerPool
    let logger: Logger
    private let observer = Callback<Void, Void>()

    /// Loads the pending hints, and adds hints for changes that the previous run left unfinished.
    ///
    /// Hints that earlier runs left in the directories `others` are moved to `directory`. Blocks.
    init(
        in directory: String, others: [String] = [], disk: any Disk, pool: WorkerPool,
        logger: Logger
    ) throws {
        var hints: [Hint: UInt64] = [:]
        var damaged = 0
        var file = try HintFile(in: directory, disk: disk, hints: &hints, damaged: &damaged)
        var found: [FileID] = []
        let mapped: InFlightTable?
        do throws(InFlightTableError) {
            mapped = try InFlightTable(in: directory, found: &found)
        } catch {
            logger.error("cannot record in-flight writes for crash recovery: \(error)")
            mapped = nil
        }
        var moved: [Hint: UInt64] = [:]
        let emptied = others.filter { other in
            do {
                try HintFile.readAll(other, disk, &moved, &found, &damaged)
                return true
            } catch {
                logger.error("cannot read the hints in \(other), they are lost: \(error)")
                return false
            }
        }
        if damaged > 0 {
            logger.error("\(directory)/\(HintFile.name): \(damaged) records are corrupt")
        }
        let now = WallClock.seconds
        for id in found where moved[Hint(id)] == nil { moved[Hint(id)] = now }
        let changes = moved.filter { hints[$0.key] == nil }.map {
            HintFile.Change(hint: $0.key, since: $0.value)
        }
        for change in changes { hints[change.hint] = change.since }
        if !changes.isEmpty { try file.append(changes) }
        let inFlight = mapped?.emptied()
        for other in emptied {
            for name in [HintFile.name, InFlightTable.name] { try? disk.remove("\(other)/\(name)") }
        }
        self.pool = pool
        self.logger = logger
        if !hints.isEmpty {
            logger.warning("replaying pending hints for \(hints.count) files")
        }
        var state = State(file: file, inFlight: inFlight)
        state.hints = hints
        for hint in hints.keys { state.counts[hint.volume, default: 0] += 1 }
        state.freeSlots = Array((0..<InFlightTable.slots).reversed())
        self.state = Mutex(state)
    }

    /// Opens the log in the first of `directories` that can store it; blocks on disk I/O.
    static func open(
        inFirstOf directories: [String], disk: any Disk, pool: WorkerPool, logger: Logger
    ) throws -> HintLog {
        var rest = directories[...]
        while true {
            let directory = rest.removeFirst()
            do {
                return try HintLog(
                    in: directory, others: directories.filter { $0 != directory }, disk: disk,
                    pool: pool, logger: logger)
            } catch {
                guard !rest.isEmpty else { throw error }
                logger.error("cannot store hints in \(directory): \(error)")
            }
        }
    }

    // MARK: Changes in flight

    /// The result of ``begin(_:start:)``.
    enum Begin {
        /// The change may proceed, and must pass this slot to `end`.
        case started(Int)
        /// `start` will be called, on any thread, when the earlier change of the file is over.
        case waiting
        /// Too many changes are in flight, or too many hints are pending.
        case refused(String)
    }

    /// Begins a change that this server leads.
    ///
    /// Two changes of one file never run at the same time: they might reach the replicas in
    /// different order.
    func begin(_ id: FileID, start: @escaping @Sendable (Int) -> Void) -> Begin {
        let ref = NeedleRef(id)
        return state.withLock { state in
            guard state.hints.count < HintLog.hintLimit else {
                return .refused(
                    "too many pending hints (\(HintLog.hintLimit)): check that all volume servers are "
                        + "up")
            }
            guard (state.leading[ref]?.count ?? 0) < HintLog.waiterLimit else {
                return .refused(
                    "too many changes are waiting for this file (\(HintLog.waiterLimit)): try again"
                )
            }
            state.copied.change(id, isLeader: true)
            let waiter = Waiter(id: id, start: start)
            guard state.leading[ref] == nil else {
                state.leading[ref]?.append(waiter)
                return .waiting
            }
            guard let slot = state.freeSlots.popLast() else {
                return .refused("too many replicated writes in flight (\(InFlightTable.slots))")
            }
            guard state.following[ref] == nil else {
                state.leading[ref] = [waiter]
                state.reserved[ref] = slot
                return .waiting
            }
            state.leading[ref] = []
            state.inFlight?.set(slot, id)
            return .started(slot)
        }
    }

    /// Ends a change that this server leads.
    func end(_ id: FileID, _ slot: Int) {
        let next = state.withLock { HintLog.next(of: NeedleRef(id), slot, &$0) }
        next?.start(slot)
    }

    /// Hands `slot` to the needle's next waiter and returns that waiter, or frees the slot if there
    /// is none.
    private static func next(
        of ref: NeedleRef, _ slot: Int, _ state: inout State
    ) -> Waiter? {
        guard var waiters = state.leading[ref], !waiters.isEmpty else {
            state.leading[ref] = nil
            state.inFlight?.clear(slot)
            state.freeSlots.append(slot)
            return nil
        }
        let next = waiters.removeFirst()
        state.leading[ref] = waiters
        state.inFlight?.set(slot, next.id)
        return next
    }

    /// The result of ``follow(_:_:)``.
    enum Following: Equatable {
        /// The change may proceed, and must end with ``unfollow(_:)``.
        case started
        /// Another change or a replay of the file is in flight; overlapping with it could make
        /// replicas diverge.
        case busy
        /// The replica already has a newer change, with this version.
        case superseded(UInt64)
    }

    /// Begins a change that another server leads.
    ///
    /// A change with a version (see ``ChangeVersions``) is refused while another change of the file
    /// is in flight, because the two could reach the disk out of order.
    func follow(_ id: FileID, _ version: UInt64?) -> Following {
        let ref = NeedleRef(id)
        return state.withLock { state in
            guard state.leading[ref] == nil else { return .busy }
            if let version {
                guard state.following[ref] == nil else { return .busy }
                let newest = state.versions.newest(ref)
                guard version >= newest else { return .superseded(newest) }
                if version > 0 { state.versions.note(ref, version) }
            }
            state.copied.change(id, isLeader: false)
            state.following[ref, default: 0] += 1
            return .started
        }
    }

    /// Begins an unversioned change that another server leads; returns `false` if the file is
    /// locked.
    func follow(_ id: FileID) -> Bool { follow(id, nil) == .started }

    /// Allocates the version for a change that this server is about to send.
    func newVersion(_ id: FileID) -> UInt64 {
        let ref = NeedleRef(id)
        return state.withLock { state in
            // The newest version comes from the network, so guard against overflow.
            let version = max(WallClock.nanoseconds, min(state.versions.newest(ref), .max - 1) + 1)
            state.versions.note(ref, version)
            return version
        }
    }

    /// Records a version that another replica has reported.
    func learn(_ id: FileID, _ version: UInt64) {
        let ref = NeedleRef(id)
        state.withLock { state in
            if version > state.versions.newest(ref) { state.versions.note(ref, version) }
        }
    }

    /// Ends a change that another server leads.
    func unfollow(_ id: FileID) {
        let ref = NeedleRef(id)
        let next = state.withLock { state -> (Waiter, Int)? in
            guard let count = state.following[ref], count > 1 else {
                state.following[ref] = nil
                guard let slot = state.reserved.removeValue(forKey: ref) else { return nil }
                return HintLog.next(of: ref, slot, &state).map { ($0, slot) }
            }
            state.following[ref] = count - 1
            return nil
        }
        if let (waiter, slot) = next { waiter.start(slot) }
    }

    func withCopied<R>(_ body: (inout CopiedVolumes) -> R) -> R {
        state.withLock { body(&$0.copied) }
    }

    // MARK: Hints

    /// Durably records that the file's replicas may differ, then calls `completion` on any thread.
    ///
    /// If the write fails, the error is logged and the hint is kept in memory.
    func recordHint(for id: FileID, completion: @escaping @Sendable () -> Void) {
        let now = WallClock.seconds
        let (mustWrite, isFirst) = state.withLock { state -> (Bool, Bool) in
            let hint = Hint(id)
            let isFirst = state.counts[id.volume] == nil
            if state.hints[hint] == nil {
                state.hints[hint] = now
                state.counts[id.volume, default: 0] += 1
                state.changes.append(HintFile.Change(hint: hint, since: now))
            }
            if state.replaying[NeedleRef(id)] != nil { state.replaying[NeedleRef(id)] = true }
            state.waiting.append(completion)
            return (HintLog.claimWriter(&state), isFirst)
        }
        if mustWrite { write() }
        if isFirst { notify() }
    }

    /// The pending hints, and when each was recorded, in Unix seconds.
    package var hints: [Hint: UInt64] { state.withLock { $0.hints } }

    package var hintCount: Int { state.withLock { $0.hints.count } }

    var volumesWithHints: [VolumeID] { state.withLock { Array($0.counts.keys) } }

    func hintCount(of volume: VolumeID) -> Int { state.withLock { $0.counts[volume] ?? 0 } }

    /// Sets or clears the closure that is called when a volume gets its first hint or loses its
    /// last.
    func observe(_ observer: (@Sendable () -> Void)?) { self.observer.set(observer) }

    private func notify() { observer() }

    /// Locks a file for replay and returns a slot, or `nil` if the file is being changed or no slot
    /// is free.
    ///
    /// The lock ensures that a replay never sends state older than an acknowledged change.
    func beginReplay(_ hint: Hint) -> Int? {
        let ref = NeedleRef(hint.fileID)
        return state.withLock { state in
            guard state.leading[ref] == nil, state.following[ref] == nil,
                !state.pausing.contains(ref),
                let slot = state.freeSlots.popLast()
            else { return nil }
            state.leading[ref] = []
            state.replaying[ref] = false
            return slot
        }
    }

    /// Ends a replay, and returns whether the hint was removed.
    ///
    /// `isEqual` says that the replay made the file equal on all replicas. The hint is then
    /// removed, unless the file got a new hint during the replay.
    @discardableResult
    func endReplay(_ hint: Hint, _ slot: Int, isEqual: Bool) -> Bool {
        let ref = NeedleRef(hint.fileID)
        let (isResolved, mustWrite, next) = state.withLock { state -> (Bool, Bool, Waiter?) in
            let hasNewHint = state.replaying.removeValue(forKey: ref) ?? true
            let isResolved = isEqual && !hasNewHint
            let mustWrite = isResolved && HintLog.drop(hint, &state)
            return (isResolved, mustWrite, HintLog.next(of: ref, slot, &state))
        }
        if mustWrite { write() }
        next?.start(slot)
        if isResolved, hintCount(of: hint.volume) == 0 { notify() }
        return isResolved
    }

    /// Forgets the hints of a volume that is gone, or whose replicas were made equal in another way.
    func dropHints(of volume: VolumeID) {
        guard hintCount(of: volume) > 0 else { return }
        let mustWrite = state.withLock { state in
            var mustWrite = false
            for hint in state.hints.keys.filter({ $0.volume == volume }) {
                mustWrite = HintLog.drop(hint, &state) || mustWrite
            }
            return mustWrite
        }
        if mustWrite { write() }
        notify()
    }

    private static func drop(_ hint: Hint, _ state: inout State) -> Bool {
        guard state.hints.removeValue(forKey: hint) != nil else { return false }
        let count = state.counts[hint.volume, default: 1] - 1
        state.counts[hint.volume] = count > 0 ? count : nil
        state.changes.append(HintFile.Change(hint: hint, since: 0))
        return claimWriter(&state)
    }

    private static func claimWriter(_ state: inout State) -> Bool {
        guard !state.isWriting else { return false }
        state.isWriting = true
        return true
    }
}
