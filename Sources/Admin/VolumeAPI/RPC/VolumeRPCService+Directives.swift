import Needles
import PeerCalls
import RPC
import ReplicaControl
import Locks
import Volume
import WireMessages

extension VolumeRPCService {
    /// Carries out the leader's directives, and sends each result as soon as it is ready.
    func direct(
        request: VolumeServerPb_DirectRequest, response: RPCWriter<VolumeServerPb_DirectResponse>,
        context: ServerContext
    ) async throws {
        let count = request.directives.count
        guard count <= Directive.batchLimit else {
            throw RPCError(
                code: .resourceExhausted,
                message: "\(count) directives in one request exceed the limit of "
                    + "\(Directive.batchLimit): send several requests")
        }
        let results = PendingResults()
        let service = service
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                await service.perform(count: count) { index throws(StepError) in
                    try Directive(request.directives[index])
                } receive: {
                    results.add(.init($1, index: $0))
                }
                results.wake.finish()
            }
            // A periodic wake-up sends a message even without results, which keeps the call alive.
            group.addTask {
                while (try? await Task.sleep(for: RemoteVolumeServer.directiveKeepalive)) != nil {
                    results.wake.yield()
                }
            }
            defer { group.cancelAll() }
            for await _ in results.wakes {
                var message = results.take()
                if count == 1, message.results.isEmpty {
                    message.processedBytes = processedBytes(of: request.directives[0])
                }
                try await response.write(message)
            }
        }
    }

    /// Returns how far a running directive is, or 0 if that is unknown.
    private func processedBytes(of message: VolumeServerPb_Directive) -> UInt64 {
        guard let directive = try? Directive(message),
            let volume = service.store.volume(directive.volume)
        else { return 0 }
        return switch directive.action {
        case .prepare: volume.processedBytes { $0.fingerprints }
        case .heal(_, readsAll: true): volume.processedBytes { $0.verification }
        case .rebase, .moveToDirectory: volume.processedBytes { $0.rewrite }
        default: 0
        }
    }
}

/// Collects directive results while a response message is being sent, so that they go together in
/// the next message.
private final class PendingResults: Sendable {
    /// A stream that has an element whenever a message should be sent.
    let wakes: AsyncStream<Void>
    let wake: AsyncStream<Void>.Continuation
    private let results = Mutex<[VolumeServerPb_DirectiveResult]>([])

    init() { (wakes, wake) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1)) }

    func add(_ result: VolumeServerPb_DirectiveResult) {
        results.withLock { $0.append(result) }
        wake.yield()
    }

    /// Returns a message with the results so far, and forgets them.
    func take() -> VolumeServerPb_DirectResponse {
        .with { $0.results = results.withLock { exchange(&$0, with: []) } }
    }
}
