import HTTPClient
package import Model

extension ClusterClient {
    /// How long to retry, allowing for an election and for volume servers to reconnect.
    private static let leaderTimeout = Duration.seconds(45)

    /// The maximum number of leaders that one request is sent to.
    private static let leaderAttempts = 3

    /// Returns the leader's address, or `nil` if masters respond but there is no leader.
    package func findLeader() async throws(ClientFailure) -> PeerAddress? {
        do throws(ClusterError) {
            let choice = try await finder.search()
            if let failure = choice.failure { throw failure }
            return choice.leader
        } catch {
            throw ClientFailure("\(error)")
        }
    }

    /// Returns the masters with the best one to ask first, for a command that has its own protocol.
    package static func ordered(_ masters: MasterList) throws(ClientFailure) -> [PeerAddress] {
        guard masters.masters.count > 1 else { return masters.masters }
        let best = try with(masters: masters) { try? await $0.finder.search().master }
        return masters.masters.filter { $0.http == best }
            + masters.masters.filter { $0.http != best }
    }

    /// Runs `body` with the leader, and again with its successor if it hangs and is replaced.
    package func withLeader<Value: Sendable>(
        _ first: PeerAddress,
        _ body: @escaping @Sendable (PeerAddress) async throws(ClientFailure) -> Value
    ) async throws(ClientFailure) -> Value {
        var leader = first
        for _ in 0..<ClusterClient.leaderAttempts {
            let result = await finder.watching(leader.http) { [leader] choice in
                choice.leader != nil && choice.leader != leader
            } _: { [leader] () -> Result<Value, ClientFailure> in
                do throws(ClientFailure) {
                    return .success(try await body(leader))
                } catch {
                    return .failure(error)
                }
            }
            if let result { return try result.get() }
            leader = finder.remembered?.leader ?? leader
        }
        throw ClientFailure("the leader keeps changing: run `weed cluster status` for details")
    }

    /// Sends a request to the leader, or to a master that forwards it, and returns the response.
    ///
    /// If no master has a leader, the result is the last 502 or 503 response. A GET, or a request that
    /// `isRepeatable`, also goes through another master if only the link to the leader is broken.
    package func askMaster(
        _ what: String, _ path: String, method: String = "GET", isRepeatable: Bool = false
    ) async throws(ClusterError) -> (Response, String) {
        var tried = Set<String>()
        var reasons = [String]()
        var waiting: (Response, String)?
        var next = masters.count == 1 ? masters[0] : finder.remembered?.master
        while tried.count < masters.count {
            do throws(ClusterError) {
                if next == nil { next = try await finder.search().master }
            } catch {
                guard let waiting else { throw error }
                return waiting
            }
            guard let master = next.take(), tried.insert(master).inserted else { break }
            do throws(ClusterError) {
                let response = try await ask(
                    what, watching: master, path, method: method,
                    isRepeatable: isRepeatable || method == "GET")
                // A master without a leader responds with 502 or 503. Another may have a leader.
                guard [502, 503].contains(response.status) else { return (response, master) }
                waiting = (response, master)
            } catch {
                guard case .unreachable = error else { throw error }
                reasons.append(error.why)
            }
        }
        if let waiting { return waiting }
        throw .noMaster(reasons)
    }

    /// Fetches the health report of `leader`; without one, any master's report explains why.
    package func healthReport(of leader: PeerAddress?) async throws(ClientFailure) -> Response {
        @Sendable func report(of client: ClusterClient) async throws(ClientFailure) -> Response {
            do throws(ClusterError) {
                return try await client.askMaster("cluster status", "/cluster/report").0
            } catch {
                throw ClientFailure("\(error)")
            }
        }
        guard let leader else { return try await report(of: self) }
        return try await withLeader(leader) { leader async throws(ClientFailure) in
            try await report(of: asking(only: leader))
        }
    }

    /// Sends a request to one master, and gives it up if that master hangs and another serves.
    private func ask(
        _ what: String, watching master: String, _ path: String, method: String, isRepeatable: Bool
    ) async throws(ClusterError) -> Response {
        let result = await finder.watching(master) { choice in
            // A slow leader would carry out a change twice if a follower forwarded it again.
            choice.master != master && (isRepeatable || choice.leader?.http != master)
        } _: { () -> Result<Response, ClusterError> in
            do throws(ClusterError) {
                return .success(try await ask(what, ClusterRequest(master, path, method: method)))
            } catch {
                return .failure(error)
            }
        }
        guard let result else {
            throw .unreachable(what: what, address: master, why: "no response")
        }
        return try result.get()
    }

    /// Sends a request to the leader through any master, and retries while there is no leader.
    ///
    /// With `retriesUnreachable`, also retries while no master responds, so that a command that is
    /// monitoring its work survives a restart of the masters.
    package func send(
        _ method: String, _ path: String, _ parameters: [(String, String)],
        retriesUnreachable: Bool = false
    ) async throws(ClientFailure) -> (response: Response, master: String) {
        let query = parameters.map { "\($0)=\($1.queryEscaped)" }.joined(separator: "&")
        let end = ContinuousClock.now + ClusterClient.leaderTimeout
        while true {
            let isLast = ContinuousClock.now > end
            do throws(ClusterError) {
                let (response, master) = try await askMaster(
                    path, query.isEmpty ? path : "\(path)?\(query)", method: method)
                if isLast || ![502, 503].contains(response.status) { return (response, master) }
            } catch {
                guard retriesUnreachable, !isLast, error.isRetryable else {
                    throw ClientFailure("\(error)")
                }
            }
            try? await Task.sleep(for: ClusterClient.pause)
        }
    }

    /// Sends a GET request to the leader and decodes the JSON response.
    ///
    /// Returns `nil` if the leader does not serve `path`, as with SeaweedFS.
    /// Without `namesMaster`, a refusal has only the leader's reason.
    package func find<Found: Decodable & Sendable>(
        _ type: Found.Type, at path: String, _ parameters: [(String, String)] = [],
        namesMaster: Bool = true
    ) async throws(ClientFailure) -> Found? {
        let (response, master) = try await send("GET", path, parameters)
        if !namesMaster, response.status == 406 { throw ClientFailure(response.errorMessage) }
        if response.isUnknownRoute { return nil }
        return try response.require(type, from: master, at: path)
    }
}

extension ClusterClient.Response {
    /// Whether the master does not serve the requested path.
    package var isUnknownRoute: Bool {
        // Older releases of SeaweedFS serve their status page for every unknown path.
        let isPage = head.header("content-type")?.hasPrefix("text/html") == true
        return status == 404 || (status == 200 && isPage)
    }

    package func require<Found: Decodable>(
        _ type: Found.Type, from master: String, at path: String
    ) throws(ClientFailure) -> Found {
        guard (200..<300).contains(status) else {
            let isExplained = !errorMessage.isEmpty && ![401, 403].contains(status)
            throw ClientFailure("\(master): \(isExplained ? errorMessage : failure)")
        }
        guard let found = decoded(type) else {
            throw ClientFailure("\(master): unexpected JSON in the response to \(path)")
        }
        return found
    }
}
