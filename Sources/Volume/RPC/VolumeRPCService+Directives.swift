import RPC
import ReplicaControl
import Synchronization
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
            group.addTask {
                while (try? await Task.sleep(for: RemoteVolumeServer.directiveKeepalive)) != nil {
                    results.wake.yield()
                }
            }
            defer { group.cancelAll() }
            for await _ in results.wakes { try await response.write(results.take()) }
        }
    }
}

/// Collects directive results while a response message is being sent, so that they go together in
/// the next message.
private final class PendingResults: Sendable {
    let wakes: AsyncStream<Void>
    let wake: AsyncStream<Void>.Continuation
    private let results = Mutex<[VolumeServerPb_DirectiveResult]>([])

    init() { (wakes, wake) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1)) }

    func add(_ result: VolumeServerPb_DirectiveResult) {
        results.withLock { $0.append(result) }
        wake.yield()
    }

    func take() -> VolumeServerPb_DirectResponse {
        .with { $0.results = results.withLock { exchange(&$0, with: []) } }
    }
}
