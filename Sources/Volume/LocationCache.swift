import Model
import Sockets
import Synchronization
import ReplicaControl

/// Why the other replicas of a volume are not known well enough to change it.
enum LocationError: Error, Sendable, Equatable {
    /// Fewer servers hold the volume than it has copies, this one included.
    case tooFew(Int)
    /// The master did not say.
    case unknown(String)

    /// The message as clients know it.
    func message(for volume: VolumeID, copies: Int) -> String {
        switch self {
        case .tooFew(let found):
            "writable replication locations [\(found)] is less than volume \(volume) replication "
                + "copy count [\(copies)]"
        case .unknown(let reason): "replicating lookup failed for \(volume): \(reason)"
        }
    }
}

/// Which other servers hold a volume, as the master last said.
///
/// What it said is used for ``freshTime``, then asked for again in the background while the old
/// answer still serves, and after ``usableTime`` not used any more. Questions for one volume at the
/// same time share one call.
final class LocationCache: Sendable {
    /// How long an answer is used without another question.
    static let freshTime = Duration.seconds(5)
    /// How long an answer is used while another is asked for.
    static let usableTime = Duration.seconds(30)
    /// How long an answer that names too few replicas, or nobody, is believed.
    static let shortageTime = Duration.milliseconds(200)
    /// How long an answer is used although a replica failed: a master that does not know yet is not
    /// asked for every request that fails.
    static let invalidatedTime = Duration.milliseconds(50)
    /// How long an answer is used when no master gives another one: later the volume may have got a new copy
    /// for the one here, which would miss the change.
    static let lastTime = Duration.seconds(60)
    /// How long another server may use what it was told of a volume before that left.
    static let leftTime = lastTime + usableTime
    /// Volumes remembered; beyond that all are forgotten.
    static let limit = 65_536

    private struct Entry {
        var others: [String]
        /// The addresses that clients reach them by, in the same order.
        var publicURLs: [String]
        /// The master named this server too.
        var isNamed: Bool
        var learnt: ContinuousClock.Instant
        /// A replica failed since.
        var isInvalidated = false

        /// Replicas that count for a change: not this server if the master names others instead.
        func count(for copies: Int) -> Int {
            others.count + (isNamed || others.isEmpty || copies < 2 ? 1 : 0)
        }

        /// How long it is used: a volume that nobody has may be back in a moment.
        var usableTime: Duration {
            if others.isEmpty { return LocationCache.shortageTime }
            return isInvalidated ? LocationCache.invalidatedTime : LocationCache.usableTime
        }
    }

    /// A question to the master that is under way.
    private struct Question {
        let number: Int
        let response: Task<Result<Entry, PeerError>, Never>
    }

    private struct State {
        var entries: [VolumeID: Entry] = [:]
        var questions: [VolumeID: Question] = [:]
        var lastQuestion = 0
        /// Volumes that went from here to other servers, and when.
        var left: [VolumeID: ContinuousClock.Instant] = [:]
    }

    private let master: (any MasterPeer)?
    private let now: @Sendable () -> ContinuousClock.Instant
    private let ownAddress: @Sendable () -> String
    private let state = Mutex(State())

    /// A table that leaves out `ownAddress`.
    init(
        master: (any MasterPeer)?,
        now: @escaping @Sendable () -> ContinuousClock.Instant = { .now },
        ownAddress: @escaping @Sendable () -> String
    ) {
        self.master = master
        self.now = now
        self.ownAddress = ownAddress
    }

    /// The other replicas, if enough are known to make `copies` with this server.
    ///
    /// `nil`: ``find(_:copies:)`` has to ask. Asks by itself when the answer grows old.
    func known(_ volume: VolumeID, copies: Int) -> [String]? {
        let now = now()
        let (others, isOld) = state.withLock { state -> ([String]?, Bool) in
            guard let entry = state.entries[volume], entry.count(for: copies) >= copies,
                now < entry.learnt + entry.usableTime
            else { return (nil, false) }
            let isOld = now >= entry.learnt + LocationCache.freshTime
            return (entry.others, isOld && state.questions[volume] == nil)
        }
        if isOld { _ = question(volume) }
        return others
    }

    /// The other replicas; asks the master unless it just answered.
    func find(_ volume: VolumeID, copies: Int) async -> Result<[String], LocationError> {
        if let others = known(volume, copies: copies) { return .success(others) }
        let now = now()
        let shortage = state.withLock { state -> Int? in
            guard let entry = state.entries[volume], !entry.isInvalidated,
                case let count = entry.count(for: copies), count < copies,
                now < entry.learnt + LocationCache.shortageTime
            else { return nil }
            return count
        }
        if let shortage { return .failure(.tooFew(shortage)) }
        switch await question(volume).value {
        case .failure(let error):
            // Better old than none: a server that does not hold it any more will say so.
            if let old = state.withLock({ $0.entries[volume] }), !old.others.isEmpty,
                old.count(for: copies) >= copies, now < old.learnt + LocationCache.lastTime
            {
                return .success(old.others)
            }
            return .failure(.unknown(error.description))
        case .success(let entry) where entry.count(for: copies) < copies:
            return .failure(.tooFew(entry.count(for: copies)))
        case .success(let entry): return .success(entry.others)
        }
    }

    /// Calls `completion` on `loop` with what ``find(_:copies:)`` says, at once when it is known.
    ///
    /// Called on `loop`.
    func find(
        _ volume: VolumeID, copies: Int, on loop: Loop,
        _ completion: @escaping (Result<[String], LocationError>) -> Void
    ) {
        if let others = known(volume, copies: copies) { return completion(.success(others)) }
        let finish = loop.returning(completion)
        Task { finish(await find(volume, copies: copies)) }
    }

    /// Looks a volume up again after the servers `tried` failed, since it may have moved; calls `completion`
    /// on `loop` with the other ones.
    func find(
        _ volume: VolumeID, besides tried: [String], on loop: Loop,
        _ completion: @escaping ([String]) -> Void
    ) {
        invalidate(volume)
        find(volume, copies: 1, on: loop) { result in
            completion(((try? result.get()) ?? []).filter { !tried.contains($0) })
        }
    }

    /// Whether the master's last answer named this server.
    func isNamed(_ volume: VolumeID) -> Bool {
        state.withLock { $0.entries[volume]?.isNamed == true }
    }

    /// Whether the master knows of no such volume, connected or not; only then do its files not exist.
    func isUnknown(_ volume: VolumeID) async -> Bool {
        invalidate(volume)
        guard case .success(let others) = await find(volume, copies: 1) else { return false }
        return others.isEmpty && !isNamed(volume)
    }

    /// The addresses that clients reach the other replicas by, as they are known now.
    func publicURLs(_ volume: VolumeID) -> [String] {
        state.withLock { $0.entries[volume]?.publicURLs ?? [] }
    }

    /// Whether the master named other replicas and not this server: it takes the copy here for an old one, or
    /// does not know of it yet.
    func isLeftOut(_ volume: VolumeID) -> Bool {
        state.withLock { state in
            state.entries[volume].map { !$0.isNamed && !$0.others.isEmpty } ?? false
        }
    }

    /// The other replicas as they are known now, for a change that asked for them a while ago.
    func newest(_ volume: VolumeID, since old: [String]) -> [String] {
        let others = state.withLock { $0.entries[volume]?.others } ?? []
        return others.count < old.count ? old : others
    }

    /// A replica failed: the master is asked before the next change.
    func invalidate(_ volume: VolumeID) {
        state.withLock { $0.entries[volume]?.isInvalidated = true }
    }

    /// The volume moves: what was known counts no more.
    ///
    /// `hasLeft`: it is not here any more. Others may send requests for it here until they ask the master again.
    func forget(_ volume: VolumeID, hasLeft: Bool = false) {
        let now = now()
        state.withLock { state in
            state.left = state.left.filter { now - $0.value < LocationCache.leftTime }
            state.left[volume] = hasLeft ? now : nil
            state.entries[volume] = nil
            // what is answered to it is not kept
            state.questions[volume] = nil
        }
    }

    /// Whether a volume went from here to another server a short time ago: also what other servers send is passed
    /// on then.
    func hasLeft(_ volume: VolumeID) -> Bool {
        let now = now()
        return state.withLock { state in
            state.left[volume].map { now - $0 < LocationCache.leftTime } ?? false
        }
    }

    /// The question under way for a volume, or a new one.
    private func question(_ volume: VolumeID) -> Task<Result<Entry, PeerError>, Never> {
        state.withLock { state in
            if let question = state.questions[volume] { return question.response }
            state.lastQuestion += 1
            let number = state.lastQuestion
            let response = Task { await self.ask(volume, number) }
            state.questions[volume] = Question(number: number, response: response)
            return response
        }
    }

    private func ask(_ volume: VolumeID, _ number: Int) async -> Result<Entry, PeerError> {
        let result: Result<Entry, PeerError>
        do throws(PeerError) {
            var others: [VolumePlace] = []
            let own = ownAddress()
            let all = try await master?.places(of: volume) ?? []
            for place in all
            where place.url != own && !others.contains(where: { $0.url == place.url }) {
                others.append(place)
            }
            result = .success(
                Entry(
                    others: others.map(\.url), publicURLs: others.map(\.publicURL),
                    isNamed: all.contains { $0.url == own }, learnt: now()))
        } catch {
            result = .failure(error)
        }
        state.withLock { state in
            guard state.questions[volume]?.number == number else { return }
            state.questions[volume] = nil
            guard case .success(let entry) = result else { return }
            if state.entries.count >= LocationCache.limit { state.entries = [:] }
            state.entries[volume] = entry
        }
        return result
    }
}
