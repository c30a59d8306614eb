extension ClusterClient {
    /// How long an election and the new leader's wait for heartbeats may take.
    private static let leaderTime = Duration.seconds(45)

    /// Asks the leader by way of any master, and again while there is none.
    ///
    /// A command that `isFollowing` work which it began also waits for masters to restart.
    package func send(
        _ method: String, _ path: String, _ parameters: [(String, String)],
        isFollowing: Bool = false
    ) async throws(ClientFailure) -> (answer: Answer, master: String) {
        let query = parameters.map { "\($0)=\($1.queryEscaped)" }.joined(separator: "&")
        let end = ContinuousClock.now + ClusterClient.leaderTime
        while true {
            let isLast = ContinuousClock.now > end
            do throws(ClusterError) {
                let (answer, master) = try await askMaster(
                    path, query.isEmpty ? path : "\(path)?\(query)", method: method)
                if isLast || ![502, 503].contains(answer.status) { return (answer, master) }
            } catch {
                guard isFollowing, !isLast, error.isWorthAnotherTry else {
                    throw ClientFailure("\(error)")
                }
            }
            try? await Task.sleep(for: ClusterClient.pause)
        }
    }

    /// The same, with the answer decoded.
    package func ask<Found: Decodable & Sendable>(
        _ type: Found.Type, _ method: String, _ path: String, _ parameters: [(String, String)] = [],
        isFollowing: Bool = false
    ) async throws(ClientFailure) -> Found {
        let (answer, master) = try await send(method, path, parameters, isFollowing: isFollowing)
        guard answer.status != 404 else {
            throw ClientFailure(
                "\(master) does not support moves: it runs another version, or SeaweedFS, whose "
                    + "shell has volume.move and volumeServer.evacuate")
        }
        guard (200..<300).contains(answer.status) else {
            throw ClientFailure("\(master): \(answer.complaint)")
        }
        guard let found = answer.decoded(type) else {
            throw ClientFailure("\(master): unexpected JSON in the response to \(path)")
        }
        return found
    }
}
