import HTTPClient

extension ClusterClient {
    /// How long to retry, allowing for an election and for volume servers to reconnect.
    private static let leaderTimeout = Duration.seconds(45)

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

    /// Sends a request to the leader like `send`, and decodes the JSON response.
    package func ask<Found: Decodable & Sendable>(
        _ type: Found.Type, _ method: String, _ path: String, _ parameters: [(String, String)] = [],
        retriesUnreachable: Bool = false
    ) async throws(ClientFailure) -> Found {
        let (response, master) = try await send(
            method, path, parameters, retriesUnreachable: retriesUnreachable)
        guard response.status == 404 else {
            return try response.require(type, from: master, at: path)
        }
        if try await isHTTPDisabled() { throw AdminSession.disabledHTTP }
        throw ClientFailure(
            "\(master) does not support moves: it runs another version, or SeaweedFS, whose "
                + "shell has volume.move and volumeServer.evacuate")
    }

    /// Sends a GET request to the leader and decodes the JSON response.
    ///
    /// Returns `nil` if the leader does not serve `path`, as with SeaweedFS or an earlier release.
    package func find<Found: Decodable & Sendable>(
        _ type: Found.Type, at path: String, _ parameters: [(String, String)] = []
    ) async throws(ClientFailure) -> Found? {
        let (response, master) = try await send("GET", path, parameters)
        // Older releases of SeaweedFS serve their status page for every unknown path.
        let isPage = response.head.header("content-type")?.hasPrefix("text/html") == true
        if response.status == 404 || response.status == 200 && isPage { return nil }
        return try response.require(type, from: master, at: path)
    }
}

extension ClusterClient.Response {
    fileprivate func require<Found: Decodable>(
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
