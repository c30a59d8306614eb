package import ClusterClient
import Model

/// Requests for long-running or unattended commands, which must survive an election.
extension AdminSession {
    /// How often a request may fail although a leader responds, since that one may just have been
    /// elected.
    private static let attemptsWithLeader = 3

    /// Runs `body`, which must be safe to repeat, and repeats it if it fails around an election.
    package func outlastingElections<Value>(
        _ body: () async throws -> Value
    ) async throws(ClientFailure) -> Value {
        let deadline = ContinuousClock.now + AdminSession.timeout
        var attempts = AdminSession.attemptsWithLeader
        while true {
            do {
                return try await body()
            } catch {
                attempts -= 1
                repeat {
                    guard attempts > 0, ContinuousClock.now < deadline, !Task.isCancelled else {
                        throw ClientFailure(thrown: error)
                    }
                    try? await Task.sleep(for: ClusterClient.pause)
                } while await !hasLeader()
            }
        }
    }

    /// Returns whether the leader itself responds; asking a follower is not enough, because it goes
    /// on naming a dead leader.
    private func hasLeader() async -> Bool {
        guard let leader = try? await client.findLeader() else { return false }
        return (try? await client.asking(only: leader).findLeader()) != nil
    }

    /// Sends a POST that is safe to repeat, and returns `false` if the leader lacks the route.
    package func postToLeader(_ path: String, _ parameters: [(String, String)])
        async throws(ClientFailure) -> Bool
    {
        struct Accepted: Decodable {}
        let (response, master) = try await outlastingElections {
            try await client.send("POST", path, parameters)
        }
        guard !response.isUnknownRoute else { return false }
        _ = try response.require(Accepted.self, from: master, at: path)
        return true
    }
}

extension MasterList {
    /// Returns the list with the peers of its only master added, so that a command can go on when
    /// that one fails.
    package func withPeers() -> MasterList {
        guard masters.count == 1,
            let peers = (try? MasterStatus.ask(self, within: .seconds(5)))?.values.first?.peers
        else { return self }
        let others = peers.compactMap { PeerAddress(advertised: $0) }
            .filter { $0.http != masters[0].http }
        return MasterList(masters: masters + others.prefix(MasterList.limit - 1), isGiven: isGiven)
    }
}
