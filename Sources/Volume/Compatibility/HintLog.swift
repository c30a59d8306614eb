import Log
import Model
import Needles
import Platform
import Synchronization

/// A needle, whatever its cookie.
struct NeedleRef: Hashable, Sendable {
    let volume: VolumeID
    let key: NeedleKey

    init(_ id: FileID) {
        volume = id.volume
        key = id.key
    }
}

/// What this server has to know so that copies become equal whatever happens: the changes it is
/// carrying out on several servers, and its hints, the files whose copies may differ.
///
/// A hint is written down before the client hears of the failure. It says nothing of what failed:
/// replaying it means to make the other copies what the one here is, so it may be replayed twice, late, or
/// after the file changed again.
final class HintLog: Sendable {
    /// Hints that may be open; with more, volumes with copies take no changes.
    static let hintLimit = 1 << 20
    /// Records above which the file of hints is written anew when most of them are replayed.
    static let rewriteRecords = 4096

    /// Who waits for an earlier change of the same file.
    struct Waiter {
        let id: FileID
        let start: @Sendable (Int) -> Void
    }

    struct State {
        /// With who writes, while `isWriting`.
        var file: HintFile
        /// `nil` when there is no room for it: then a killed process forgets what was under way.
        var inFlight: InFlightTable?
        /// Needles that this server changes everywhere or makes equal, and who waits for the end of that.
        ///
        /// While ``following`` has a needle too nothing of it is under way here: all wait.
        var leading: [NeedleRef: [Waiter]] = [:]
        /// Changes under way that another server leads.
        var following: [NeedleRef: Int] = [:]
        /// Slots of changes that wait for one in ``following``.
        var reserved: [NeedleRef: Int] = [:]
        /// Hints being replayed; whether the needle has got a new hint since.
        var replaying: [NeedleRef: Bool] = [:]
        var hints: [Hint: UInt64] = [:]
        /// How many of them each volume has.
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
    private let observer = Mutex<(@Sendable () -> Void)?>(nil)

    /// Reads what is pending; changes that were under way when the process ended become hints.
    ///
    /// What earlier runs had to write down in one of the `others` is taken over. Blocks.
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
        for slot in 0..<InFlightTable.slots { mapped?.clear(slot) }
        for other in emptied {
            for name in [HintFile.name, InFlightTable.name] { try? disk.remove("\(other)/\(name)") }
        }
        self.pool = pool
        self.logger = logger
        if !hints.isEmpty {
            logger.warning("replaying pending hints for \(hints.count) files")
        }
        var state = State(file: file, inFlight: mapped)
        state.hints = hints
        for hint in hints.keys { state.counts[hint.volume, default: 0] += 1 }
        state.freeSlots = Array((0..<InFlightTable.slots).reversed())
        self.state = Mutex(state)
    }

    /// Opens the log in the first of `directories` that can store it.
    ///
    /// Blocks.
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

    // MARK: Changes under way

    /// What came of asking to begin.
    enum Begin {
        /// Begun; end it with this number.
        case started(Int)
        /// `start` will be called, on any thread, when the earlier change of the file is over.
        case waiting
        /// Too much is under way or pending.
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

    /// Whoever may begin with a slot now; without anybody the slot is free again.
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

    /// What came of a change that another server leads.
    enum Following: Equatable {
        /// Begun; end it with ``unfollow(_:)``.
        case started
        /// This server leads one of the same file, or makes its copies equal: what it sends others is as the
        /// file was.
        case busy
        /// A newer one, of this version, was here first.
        case superseded(UInt64)
    }

    /// Begins a change that another server leads.
    ///
    /// Those that have a version run one after the other, or they could reach the disk in another order.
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

    /// Begins a change whose leader tells no version; `false` when this server is busy with the file.
    func follow(_ id: FileID) -> Bool { follow(id, nil) == .started }

    /// The version of a change that this server begins to tell others of.
    func newVersion(_ id: FileID) -> UInt64 {
        let ref = NeedleRef(id)
        return state.withLock { state in
            // the newest version comes from the network and may be the largest number
            let version = max(WallClock.nanoseconds, min(state.versions.newest(ref), .max - 1) + 1)
            state.versions.note(ref, version)
            return version
        }
    }

    /// Another replica has a change of this version.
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

    /// Uses what is known of volumes that were copied from here.
    func withCopied<R>(_ body: (inout CopiedVolumes) -> R) -> R {
        state.withLock { body(&$0.copied) }
    }

    // MARK: Hints

    /// Durably records that the file's replicas may differ, then calls `completion` on any thread.
    ///
    /// When it cannot be written it is remembered in memory, and the log says so.
    func recordHint(for id: FileID, completion: @escaping @Sendable () -> Void) {
        let now = WallClock.seconds
        let (mustWrite, isFirst) = state.withLock { state -> (Bool, Bool) in
            let (hint, isFirst) = (Hint(id), state.counts[id.volume] == nil)
            if state.hints[hint] == nil {
                state.hints[hint] = now
                state.counts[id.volume, default: 0] += 1
                state.changes.append(HintFile.Change(hint: hint, since: now))
            }
            if state.replaying[NeedleRef(id)] != nil { state.replaying[NeedleRef(id)] = true }
            state.waiting.append(completion)
            return (HintLog.takeTurn(&state), isFirst)
        }
        if mustWrite { write() }
        if isFirst { notify() }
    }

    /// Files whose copies may differ, since when, unix seconds.
    var hints: [Hint: UInt64] { state.withLock { $0.hints } }

    /// How many there are.
    var hintCount: Int { state.withLock { $0.hints.count } }

    /// How many a volume has.
    func hintCount(of volume: VolumeID) -> Int { state.withLock { $0.counts[volume] ?? 0 } }

    /// Sets who hears when a volume gets its first hint or loses its last; `nil` for nobody.
    func observe(_ observer: (@Sendable () -> Void)?) { self.observer.withLock { $0 = observer } }

    private func notify() { observer.withLock { $0 }?() }

    /// Begins to replay a hint; `nil` while the file is being changed, else a number to end it with.
    ///
    /// It is a change like others: none of the same file runs beside it, so that what is sent here is never
    /// older than what somebody was answered.
    func beginReplay(_ hint: Hint) -> Int? {
        let ref = NeedleRef(hint.fileID)
        return state.withLock { state in
            guard state.leading[ref] == nil, state.following[ref] == nil,
                let slot = state.freeSlots.popLast()
            else { return nil }
            state.leading[ref] = []
            state.replaying[ref] = false
            return slot
        }
    }

    /// Ends it; the hint is replayed if the copies were made equal and there is no newer one of the file.
    ///
    /// Returns whether it is replayed.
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
        return takeTurn(&state)
    }

    private static func takeTurn(_ state: inout State) -> Bool {
        guard !state.isWriting else { return false }
        state.isWriting = true
        return true
    }
}
