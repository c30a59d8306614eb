import Model
import Locks

/// Finds the leader for every command, so that a hung master delays a command only once.
///
/// All listed masters are asked at once. The result, and which masters were silent, is remembered
/// for the whole process, because one command opens several clients.
struct LeaderFinder: Sendable {
    /// How long the other masters may take once one has responded, unless that one is the leader.
    static let patience = Duration.seconds(1)
    /// How long a request is pending before its master is checked, and the pause between checks.
    private static let checkPause = Duration.milliseconds(500)

    /// The outcome of a search.
    struct Choice: Sendable {
        /// The listed master that is best to send requests to.
        let master: String
        /// The leader, if that master knows one.
        var leader: PeerAddress?
        /// Why no master returned its status, if none did; requests may still get a better error.
        var failure: ClusterError?
    }

    private struct Memory {
        var choices: [[String]: Choice] = [:]
        /// The masters that did not respond in time, for which no search waits again.
        var silent: Set<String> = []
    }

    private typealias Answer = Result<ClusterClient.Response, ClusterError>

    private static let memory = Mutex(Memory())

    let masters: [PeerAddress]
    let client: ClusterClient

    /// The outcome of the last search, if it found a leader.
    var remembered: Choice? { LeaderFinder.memory.withLock { $0.choices[client.masters] } }

    /// Asks the masters for the leader; throws if none responds.
    func search() async throws(ClusterError) -> Choice {
        var choice = try choose(await gather())
        // The others named the leader before it proved silent, and have had time for an election.
        if let leader = choice.leader, isSilent(leader.http) { choice = try choose(await gather()) }
        LeaderFinder.memory.withLock { [choice] in
            $0.choices[client.masters] = choice.leader == nil ? nil : choice
        }
        return choice
    }

    /// Runs `work`, a request to `master`, unless that master hangs and `isReplaced` by another.
    ///
    /// - Returns: The result, or `nil` if the request was abandoned. It may still take effect then.
    func watching<Value: Sendable>(
        _ master: String, isReplaced: @escaping @Sendable (Choice) -> Bool,
        _ work: @escaping @Sendable () async -> Value
    ) async -> Value? {
        guard client.masters != [master] else { return await work() }
        let (results, feed) = AsyncStream.makeStream(of: Value?.self)
        // HTTP requests ignore cancellation, so a task group would wait for the hung master.
        let request = Task { _ = feed.yield(await work()) }
        let watch = Task {
            while (try? await Task.sleep(for: LeaderFinder.checkPause)) != nil {
                guard await !responds(master), !Task.isCancelled else { continue }
                LeaderFinder.memory.withLock { _ = $0.silent.insert(master) }
                guard let choice = try? await search(), isReplaced(choice) else { continue }
                feed.yield(nil)
                return
            }
        }
        defer { for task in [request, watch] { task.cancel() } }
        let first = Task { await results.first { _ in true } ?? nil }
        return await withTaskCancellationHandler {
            await first.value
        } onCancel: {
            request.cancel()
        }
    }

    private func isSilent(_ master: String) -> Bool {
        LeaderFinder.memory.withLock { $0.silent.contains(master) }
    }

    private func responds(_ master: String) async -> Bool {
        for await (_, answer) in ask([master], timer: .running) {
            if case .success = answer { return true }
            return false
        }
        return false
    }

    /// Whether the wait for answers is limited from the start, or only from the first response.
    private enum Timer { case running, afterFirstResponse }

    /// Requests the status of `addresses`, and ends the stream when ``patience`` has run out.
    private func ask(_ addresses: [String], timer: Timer) -> AsyncStream<(String, Answer)> {
        let (answers, feed) = AsyncStream.makeStream(of: (String, Answer).self)
        @Sendable func startTimer() {
            Task {
                try? await Task.sleep(for: LeaderFinder.patience)
                feed.finish()
            }
        }
        if timer == .running { startTimer() }
        for address in addresses {
            Task {
                var request = ClusterRequest(address, "/cluster/status")
                request.timeout = MasterStatus.timeout
                do throws(ClusterError) {
                    let response = try await client.ask("finding the leader", request)
                    LeaderFinder.memory.withLock { _ = $0.silent.remove(address) }
                    feed.yield((address, .success(response)))
                    if timer == .afterFirstResponse { startTimer() }
                } catch {
                    feed.yield((address, .failure(error)))
                }
            }
        }
        return answers
    }

    /// Collects answers until the leader has responded, or no other master is worth waiting for.
    private func gather() async -> [String: Answer] {
        // A task of its own completes the search for the cleanup of a cancelled command.
        await Task {
            var answers: [String: Answer] = [:]
            var hasResponse = false
            for await (master, answer) in ask(client.masters, timer: .afterFirstResponse) {
                answers[master] = answer
                if case .success(let response) = answer {
                    if MasterStatus(response)?.isLeader == true { return answers }
                    hasResponse = true
                }
                let pending = client.masters.filter { answers[$0] == nil }
                if pending.isEmpty || (hasResponse && pending.allSatisfy(isSilent)) {
                    return answers
                }
            }
            let late = client.masters.filter { answers[$0] == nil }
            LeaderFinder.memory.withLock { $0.silent.formUnion(late) }
            return answers
        }.value
    }

    /// Prefers the leader, then a master that knows it, then any master, each in the listed order.
    private func choose(_ answers: [String: Answer]) throws(ClusterError) -> Choice {
        var statuses: [(master: PeerAddress, status: MasterStatus)] = []
        var reasons = [String]()
        var responding = [String]()
        for master in masters {
            switch answers[master.http] {
            case .success(let response):
                responding.append(master.http)
                if let status = MasterStatus(response) {
                    statuses.append((master, status))
                } else {
                    reasons.append(response.whyNoStatus(from: master.http))
                }
            case .failure(let error): reasons.append(error.why)
            case nil: reasons.append("\(master.http): no response")
            }
        }
        let best =
            statuses.first { $0.status.isLeader == true }
            ?? statuses.first { $0.status.leader != nil } ?? statuses.first
        guard let (master, status) = best else {
            guard let master = responding.first else { throw .noMaster(reasons) }
            return Choice(master: master, failure: .noMaster(reasons))
        }
        var choice = Choice(master: master.http)
        choice.leader = status.leader.flatMap { PeerAddress(advertised: $0) }
        if let leader = choice.leader, status.isLeader == true {
            // Prefer the address that was just reached to the one that the leader advertises.
            let isUsual = master.grpcPort == master.port + PeerAddress.grpcOffset
            choice.leader = PeerAddress(
                host: master.host, port: master.port,
                grpcPort: isUsual ? leader.grpcPort : master.grpcPort)
        }
        return choice
    }
}

extension ClusterClient.Response {
    /// Explains why this response to `/cluster/status` is not a master's status.
    fileprivate func whyNoStatus(from master: String) -> String {
        if requiresTLS { return "\(master) requires TLS: \(ClusterClient.tlsRemedy)" }
        return isRefusalOrFault
            ? "\(master): \(failure)" : "\(master) is not a master: it returned status \(status)"
    }
}
