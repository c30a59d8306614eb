import Erasure
import Model
import ReplicaControl
import Locks

/// Finds and calls the other servers that hold one volume's SeaweedFS shards.
///
/// Each such holder keeps a journal (the `.ecj` file) of the keys that were deleted after the
/// encode. This server reads those journals because it may have missed deletes. The methods block.
final class UnconvertedPeers: Sendable {
    /// The lifetime of a complete lookup, and the interval between reads of a holder's journal.
    private static let refreshTime = Duration.seconds(30)
    /// The lifetime of a lookup that failed, or that lacks a shard or this server.
    private static let retryTime = Duration.seconds(1)
    /// How long reads avoid a server that kept a call waiting.
    private static let silentTime = Duration.seconds(5)

    private struct State {
        var locations: [ShardLocation] = []
        /// Why these shards must not serve, according to the leader's last answer.
        var refusal: StepError?
        /// When the leader is to be asked again; `nil` if every read has to ask.
        var refreshAt: Duration?
        var silentUntil: [PeerAddress: Duration] = [:]
        /// How many keys of each holder's journal are known, and when to read on.
        var journals: [PeerAddress: (count: Int, readAt: Duration)] = [:]
    }

    let name: VolumeName
    let local: UnconvertedShardFiles?
    /// Whether the locations are those of a conversion, all of which must answer.
    let isFixed: Bool
    private let environment: any UnconvertedEnvironment
    private let state: Mutex<State>

    init(
        _ name: VolumeName, local: UnconvertedShardFiles?, fixed: [ShardLocation]? = nil,
        _ environment: any UnconvertedEnvironment
    ) {
        self.name = name
        self.local = local
        self.environment = environment
        isFixed = fixed != nil
        state = Mutex(State(locations: fixed ?? []))
    }

    /// Returns the known shards on other servers.
    ///
    /// A server counts as silent for a while after a slow call failed to reach it. The result omits
    /// silent servers unless `isPatient` is set, which means that the caller can afford to wait.
    func locations(isPatient: Bool) -> [ShardLocation] {
        let now = environment.now
        return state.withLock { state in
            state.locations.filter {
                isPatient || (state.silentUntil[$0.server].map { $0 <= now } ?? true)
            }
        }.filter { !environment.isLocal($0.server) }
    }

    /// Sends queries in parallel, and returns the results in order; `nil` stands for this server.
    func ask(
        _ queries: [(server: PeerAddress?, query: UnconvertedRequest.Query)], isPatient: Bool
    ) -> [Result<UnconvertedReply, StepError>] {
        let calls = queries.map { server, query -> UnconvertedCall? in
            guard let server, !environment.isLocal(server) else { return nil }
            return UnconvertedCall(server: server, request: UnconvertedRequest(name, query))
        }
        let remote = calls.compactMap(\.self)
        let start = environment.now
        var replies = remote.isEmpty ? [] : environment.send(remote, isPatient: isPatient)[...]
        // A server that fails at once is asked again by the next read. It may be back by then, and
        // be the only one that SeaweedFS has told of a delete.
        let end = environment.now
        let longestQuickFailure = Duration.milliseconds(400)
        let until = end - start > longestQuickFailure ? end + UnconvertedPeers.silentTime : nil
        return zip(calls, queries).map { call, asked in
            guard let call else {
                guard let local else { return .failure(UnconvertedHost.absence(of: name.id)) }
                return Result { () throws(StepError) in try local.answer(asked.query) }
            }
            if case .failure(let error)? = replies.first, error.kind == .unreachable {
                state.withLock { $0.silentUntil[call.server] = until }
            }
            return replies.removeFirst()
        }
    }

    /// Returns the keys in a holder's journal, from a position on.
    func journal(of server: PeerAddress, from start: Int = 0) throws(StepError) -> [NeedleKey] {
        var keys: [NeedleKey] = []
        while true {
            let reply = ask([(server, .journal(firstKey: start + keys.count))], isPatient: true)
            let page = UnconvertedJournal.keys(in: try reply[0].get().bytes)
            keys += page
            if page.count < UnconvertedJournal.pageKeys { return keys }
        }
    }

    /// Returns the holders that the leader names now; throws unless this server is one.
    ///
    /// Shards that outlive their conversion or decoding must not answer in place of the replicas,
    /// even while those are down. The error is `.stale` if the leader names other servers.
    @discardableResult
    func confirmHolders() throws(StepError) -> [PeerAddress] {
        // A SeaweedFS master names a holder once for each of its shards.
        var seen: Set<PeerAddress> = []
        let servers = try environment.servers(of: name.id).filter { seen.insert($0).inserted }
        guard !servers.isEmpty else {
            let refusal = StepError(
                .unreachable, "the master lists no server for volume \(name.id), try again")
            // No other server can take the reads, and the next heartbeat may end the refusal.
            state.withLock {
                $0.refusal = refusal
                $0.refreshAt = nil
            }
            throw refusal
        }
        let isNamed = servers.contains(where: environment.isLocal)
        state.withLock { $0.refusal = isNamed ? nil : leftOut }
        guard isNamed, !environment.hasReplica(of: name.id) else { throw leftOut }
        return servers
    }

    private var leftOut: StepError {
        StepError(.stale, "volume \(name.id) is not served from these shards, try again")
    }

    /// Renews the locations and the deletes if they are due; throws if these shards must not serve.
    func refresh() throws(StepError) {
        let now = environment.now
        let isDue = state.withLock { state in
            guard let time = state.refreshAt else { return true }
            // Other reads use what is known while this one refreshes it.
            if time <= now { state.refreshAt = now + UnconvertedPeers.refreshTime }
            return time <= now
        }
        if isDue {
            let isComplete = (try? confirmHolders()) != nil && relocate()
            let isCurrent = catchUp()
            let wait = isComplete && isCurrent ? Self.refreshTime : Self.retryTime
            let next = environment.now + wait
            state.withLock { $0.refreshAt = $0.refusal?.kind == .unreachable ? nil : next }
        }
        if let refusal = state.withLock({ $0.refusal }) { throw refusal }
    }

    /// Asks the leader where the shards are, and returns whether it knows all of them.
    @discardableResult
    func relocate() -> Bool {
        guard let found = try? environment.unconvertedLocations(of: name.id) else { return false }
        let numbers = Set(found.map(\.number))
        // A new leader may not have heard from every holder yet.
        state.withLock {
            $0.locations = found + $0.locations.filter { !numbers.contains($0.number) }
        }
        return numbers.count == local?.settings.ratio.total
    }

    /// Copies the deletes that this server missed, and returns whether all holders answered.
    private func catchUp() -> Bool {
        guard let local else { return true }
        let now = environment.now
        let journals = state.withLock { $0.journals }
        let answering = locations(isPatient: false)
        let due = answering.onePerServer.filter {
            (journals[$0.server]?.readAt).map { $0 <= now } ?? true
        }
        // The reply to a one-byte read tells when the holder's shards were encoded. That time must
        // match, because the journal of another encoding may list a file that was uploaded again.
        let probes = ask(
            due.map { ($0.server, .shard($0.number, offset: 0, length: 1, key: 0)) },
            isPatient: false)
        var isCurrent = answering.count == locations(isPatient: true).count
        for (server, probe) in zip(due.map(\.server), probes) {
            let known = journals[server]?.count ?? 0
            guard let time = try? probe.get().encodedAt, local.settings.matches(encodedAt: time),
                let keys = try? journal(of: server, from: known)
            else {
                isCurrent = false
                continue
            }
            // The deletes are durable on the other holder, even if they cannot be stored here.
            if (try? local.record(keys)) == nil { local.note(keys) }
            state.withLock { $0.journals[server] = (known + keys.count, now + Self.refreshTime) }
        }
        return isCurrent
    }
}

extension [ShardLocation] {
    /// The first location on each server.
    var onePerServer: [ShardLocation] {
        var seen: Set<PeerAddress> = []
        return filter { seen.insert($0.server).inserted }
    }
}
