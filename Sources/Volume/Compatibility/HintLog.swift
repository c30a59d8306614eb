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
/// carrying out on several servers, and its debts, the files whose copies may differ.
///
/// A debt is written down before the client hears of the failure. It says nothing of what failed:
/// paying it means to make the other copies what the one here is, so it may be paid twice, late, or
/// after the file changed again.
final class Ledger: Sendable {
    /// Debts that may be open; with more, volumes with copies take no changes.
    static let debtLimit = 1 << 20
    /// Records above which the file of debts is written anew when most of them are paid.
    static let rewriteRecords = 4096

    /// Who waits for an earlier change of the same file.
    struct Waiter {
        let id: FileID
        let start: @Sendable (Int) -> Void
    }

    struct State {
        /// With who writes, while `isWriting`.
        var file: DebtFile
        /// `nil` when there is no room for it: then a killed process forgets what was under way.
        var flights: FlightFile?
        /// Needles that this server changes everywhere or makes equal, and who waits for the end of that.
        ///
        /// While ``following`` has a needle too nothing of it is under way here: all wait.
        var leading: [NeedleRef: [Waiter]] = [:]
        /// Changes under way that another server leads.
        var following: [NeedleRef: Int] = [:]
        /// Slots of changes that wait for one in ``following``.
        var reserved: [NeedleRef: Int] = [:]
        /// Debts being paid; whether the needle is owed anew since.
        var mending: [NeedleRef: Bool] = [:]
        var debts: [Debt: UInt64] = [:]
        var copied = CopiedVolumes()
        var versions = ChangeVersions()
        var freeSlots: [Int] = []
        var changes: [DebtFile.Change] = []
        var waiting: [@Sendable () -> Void] = []
        var isWriting = false
    }

    let state: Mutex<State>
    private let pool: WorkerPool
    private let logger: Logger

    /// Reads what is owed; changes that were under way when the process ended become debts.
    ///
    /// What earlier runs had to write down in one of the `others` is taken over. Blocks.
    init(
        in directory: String, others: [String] = [], disk: any Disk, pool: WorkerPool,
        logger: Logger
    ) throws {
        var debts: [Debt: UInt64] = [:]
        var damaged = 0
        var file = try DebtFile(in: directory, disk: disk, debts: &debts, damaged: &damaged)
        var found: [FileID] = []
        let mapped: FlightFile?
        do throws(FlightError) {
            mapped = try FlightFile(in: directory, found: &found)
        } catch {
            logger.error("cannot record in-flight writes for crash recovery: \(error)")
            mapped = nil
        }
        var moved: [Debt: UInt64] = [:]
        let emptied = others.filter { other in
            do {
                try DebtFile.readAll(other, disk, &moved, &found, &damaged)
                return true
            } catch {
                logger.error("cannot read the hints in \(other), they are lost: \(error)")
                return false
            }
        }
        if damaged > 0 {
            logger.error("\(directory)/\(DebtFile.name): \(damaged) records are corrupt")
        }
        let now = WallClock.seconds
        for id in found where moved[Debt(id)] == nil { moved[Debt(id)] = now }
        let changes = moved.filter { debts[$0.key] == nil }.map {
            DebtFile.Change(debt: $0.key, since: $0.value)
        }
        for change in changes { debts[change.debt] = change.since }
        if !changes.isEmpty { try file.append(changes) }
        for slot in 0..<FlightFile.slots { mapped?.clear(slot) }
        for other in emptied {
            for name in [DebtFile.name, FlightFile.name] { try? disk.remove("\(other)/\(name)") }
        }
        self.pool = pool
        self.logger = logger
        if !debts.isEmpty {
            logger.warning("replaying pending hints for \(debts.count) files")
        }
        var state = State(file: file, flights: mapped)
        state.debts = debts
        state.freeSlots = Array((0..<FlightFile.slots).reversed())
        self.state = Mutex(state)
    }

    // MARK: Changes under way

    /// What came of asking to begin.
    enum Begin {
        /// Begun; end it with this number.
        case started(Int)
        /// `start` will be called, on any thread, when the earlier change of the file is over.
        case waiting
        /// Too much is under way or owed.
        case refused(String)
    }

    /// Begins a change that this server leads.
    ///
    /// Two changes of one file never run at the same time: they might reach the holders in
    /// different order.
    func begin(_ id: FileID, start: @escaping @Sendable (Int) -> Void) -> Begin {
        let ref = NeedleRef(id)
        return state.withLock { state in
            guard state.debts.count < Ledger.debtLimit else {
                return .refused(
                    "too many pending hints (\(Ledger.debtLimit)): check that all volume servers are "
                        + "up")
            }
            state.copied.change(id, isLeader: true)
            let waiter = Waiter(id: id, start: start)
            guard state.leading[ref] == nil else {
                state.leading[ref]?.append(waiter)
                return .waiting
            }
            guard let slot = state.freeSlots.popLast() else {
                return .refused("too many replicated writes in flight (\(FlightFile.slots))")
            }
            guard state.following[ref] == nil else {
                state.leading[ref] = [waiter]
                state.reserved[ref] = slot
                return .waiting
            }
            state.leading[ref] = []
            state.flights?.set(slot, id)
            return .started(slot)
        }
    }

    /// Ends a change that this server leads.
    func end(_ id: FileID, _ slot: Int) {
        let next = state.withLock { Ledger.next(of: NeedleRef(id), slot, &$0) }
        next?.start(slot)
    }

    /// Whoever may begin with a slot now; without anybody the slot is free again.
    private static func next(
        of ref: NeedleRef, _ slot: Int, _ state: inout State
    ) -> Waiter? {
        guard var waiters = state.leading[ref], !waiters.isEmpty else {
            state.leading[ref] = nil
            state.flights?.clear(slot)
            state.freeSlots.append(slot)
            return nil
        }
        let next = waiters.removeFirst()
        state.leading[ref] = waiters
        state.flights?.set(slot, next.id)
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
        case outrun(UInt64)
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
                guard version >= newest else { return .outrun(newest) }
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

    /// Another holder has a change of this version.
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
                return Ledger.next(of: ref, slot, &state).map { ($0, slot) }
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

    // MARK: Debts

    /// Writes down that copies of a file may differ; `done` is called, on any thread, when that is
    /// on disk.
    ///
    /// When it cannot be written it is remembered in memory, and the log says so.
    func owe(_ id: FileID, done: @escaping @Sendable () -> Void) {
        let now = WallClock.seconds
        let mustWrite = state.withLock { state -> Bool in
            let debt = Debt(id)
            if state.debts[debt] == nil {
                state.debts[debt] = now
                state.changes.append(DebtFile.Change(debt: debt, since: now))
            }
            if state.mending[NeedleRef(id)] != nil { state.mending[NeedleRef(id)] = true }
            state.waiting.append(done)
            return Ledger.takeTurn(&state)
        }
        if mustWrite { write() }
    }

    /// Files whose copies may differ, since when, unix seconds.
    var debts: [Debt: UInt64] { state.withLock { $0.debts } }

    /// How many there are.
    var debtCount: Int { state.withLock { $0.debts.count } }

    /// Begins to pay a debt; `nil` while the file is being changed, else a number to end it with.
    ///
    /// It is a change like others: none of the same file runs beside it, so that what is sent here is never
    /// older than what somebody was answered.
    func beginMending(_ debt: Debt) -> Int? {
        let ref = NeedleRef(debt.fileID)
        return state.withLock { state in
            guard state.leading[ref] == nil, state.following[ref] == nil,
                let slot = state.freeSlots.popLast()
            else { return nil }
            state.leading[ref] = []
            state.mending[ref] = false
            return slot
        }
    }

    /// Ends it; the debt is paid if the copies were made equal and there is no newer one of the file.
    ///
    /// Returns whether it is paid.
    @discardableResult
    func endMending(_ debt: Debt, _ slot: Int, isEqual: Bool) -> Bool {
        let ref = NeedleRef(debt.fileID)
        let (isPaid, mustWrite, next) = state.withLock { state -> (Bool, Bool, Waiter?) in
            let isOwedAnew = state.mending.removeValue(forKey: ref) ?? true
            let isPaid = isEqual && !isOwedAnew
            let mustWrite = isPaid && Ledger.drop(debt, &state)
            return (isPaid, mustWrite, Ledger.next(of: ref, slot, &state))
        }
        if mustWrite { write() }
        next?.start(slot)
        return isPaid
    }

    /// Forgets a debt of a volume that is not here any more.
    func drop(_ debt: Debt) {
        if state.withLock({ Ledger.drop(debt, &$0) }) { write() }
    }

    private static func drop(_ debt: Debt, _ state: inout State) -> Bool {
        guard state.debts.removeValue(forKey: debt) != nil else { return false }
        state.changes.append(DebtFile.Change(debt: debt, since: 0))
        return takeTurn(&state)
    }

    private static func takeTurn(_ state: inout State) -> Bool {
        guard !state.isWriting else { return false }
        state.isWriting = true
        return true
    }

    /// Writes what waits, on a disk thread, until nothing does.
    private func write() {
        pool.submit { [self] in
            while let job = takeJob() {
                let file = write(job)
                state.withLock { $0.file = file }
                for done in job.waiting { done() }
            }
        }
    }

    /// What is to be written.
    private struct Job {
        var file: DebtFile
        var changes: [DebtFile.Change]
        var waiting: [@Sendable () -> Void]
        /// Everything owed, when the file is to be written anew.
        var all: [Debt: UInt64]?
    }

    /// The next job; `nil`, and nobody is writing any more, when nothing waits.
    private func takeJob() -> Job? {
        state.withLock { state in
            guard !state.changes.isEmpty || !state.waiting.isEmpty else {
                state.isWriting = false
                return nil
            }
            let file = state.file
            let mustRewrite =
                file.isBehind
                || file.records > Ledger.rewriteRecords
                    && file.records > 4 * state.debts.count
            defer {
                state.changes = []
                state.waiting = []
            }
            return Job(
                file: file, changes: state.changes, waiting: state.waiting,
                all: mustRewrite ? state.debts : nil)
        }
    }

    private func write(_ job: Job) -> DebtFile {
        var file = job.file
        do throws(DiskError) {
            if let all = job.all {
                try file.rewrite(all)
            } else if !job.changes.isEmpty {
                try file.append(job.changes)
            }
        } catch {
            file.isBehind = true
            logger.error(
                """
                cannot write \(job.changes.count) updates to \(DebtFile.name); keeping them in \
                memory until the next successful write: \(error)
                """)
        }
        return file
    }
}
