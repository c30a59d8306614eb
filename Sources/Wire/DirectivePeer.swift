package import ReplicaControl
internal import Synchronization

/// The outcome of one directive.
package typealias DirectiveResult = Result<DirectiveReply, StepError>

/// A volume server that carries out the leader's directives.
package protocol DirectivePeer: VolumeServerPeer {
    /// Carries out directives concurrently and hands over each result, with its directive's index, as soon as
    /// it is ready, so that a stuck replica delays no other.
    ///
    /// Unless it throws, `receive` was called exactly once for each; it is never called after the return.
    /// Directives that are under way are cancelled at the timeout, and with the calling task.
    func direct(
        _ directives: [Directive], timeout: Duration,
        receive: @escaping @Sendable (Int, DirectiveResult) -> Void
    ) async throws(PeerError)
}

extension Directive {
    /// Directives in one call.
    package static let batchLimit = 1024
}

extension VolumeServerPeer {
    /// Calls ``DirectivePeer/direct(_:timeout:receive:)``; a server that takes no directives refuses.
    package func perform(
        _ directives: [Directive], timeout: Duration,
        receive: @escaping @Sendable (Int, DirectiveResult) -> Void
    ) async throws(PeerError) {
        guard let peer = self as? any DirectivePeer else {
            throw PeerError(.refused, "this volume server takes no directives")
        }
        try await peer.direct(directives, timeout: timeout, receive: receive)
    }

    /// Waits for all results.
    ///
    /// Those that are missing at the timeout are `unreachable`; throws if none came.
    package func perform(
        _ directives: [Directive], timeout: Duration
    ) async throws(PeerError) -> [DirectiveResult] {
        let received = Mutex<[Int: DirectiveResult]>([:])
        var failure = PeerError(.unreachable, "no result")
        do {
            try await perform(directives, timeout: timeout) { index, result in
                received.withLock { $0[index] = result }
            }
        } catch {
            failure = error
        }
        let results = received.withLock { $0 }
        guard !results.isEmpty || directives.isEmpty else { throw failure }
        let missing = DirectiveResult.failure(StepError(.unreachable, failure.description))
        return directives.indices.map { results[$0] ?? missing }
    }
}
