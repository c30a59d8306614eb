import Replication
package import ReplicaControl
import Synchronization
package import Wire

extension VolumePeer: DirectivePeer {
    package func direct(
        _ directives: [Directive], timeout: Duration,
        receive: @escaping @Sendable (Int, DirectiveResult) -> Void
    ) async throws(PeerError) {
        // A task of its own, because a replica that waits for its disk cannot be interrupted.
        let (results, continuation) = AsyncStream.makeStream(of: (Int, DirectiveResult).self)
        let work = Task { [service] in
            await service.perform(count: directives.count) {
                directives[$0]
            } receive: {
                continuation.yield(($0, $1))
            }
            continuation.finish()
        }
        let timer = Task {
            try? await Task.sleep(for: timeout)
            continuation.finish()
        }
        defer { for task in [work, timer] { task.cancel() } }
        var missing = directives.count
        for await (index, result) in results {
            missing -= 1
            receive(index, result)
        }
        guard missing == 0 else {
            throw PeerError(.unreachable, "\(service.url): \(missing) directives got no result")
        }
    }
}

extension VolumeService {
    /// How long a request waits for the first response to a heartbeat.
    static let firstResponseTimeout = Duration.seconds(3)

    /// What is known of the masters, after waiting briefly if none has responded yet.
    func knownMasters() async -> ReplicaHost.Masters {
        let deadline = ContinuousClock.now + VolumeService.firstResponseTimeout
        while replicas.masters == .unknown, ContinuousClock.now < deadline {
            guard (try? await Task.sleep(for: .milliseconds(2))) != nil else { break }
        }
        return replicas.masters
    }

    /// Carries out `count` directives concurrently; `receive` gets each result with its index.
    func perform(
        count: Int, _ directive: @escaping @Sendable (Int) throws(StepError) -> Directive,
        receive: @escaping @Sendable (Int, DirectiveResult) -> Void
    ) async {
        // A directive can overtake the response that names the authority, which an activation needs.
        let isKnown = await knownMasters() != .unknown
        await withDiscardingTaskGroup { group in
            for index in 0..<count {
                group.addTask {
                    do throws(StepError) {
                        guard isKnown else {
                            throw StepError(.failed, "no master has responded to \(self.url) yet")
                        }
                        receive(index, .success(try await self.replicas.perform(directive(index))))
                    } catch {
                        receive(index, .failure(error))
                    }
                }
            }
        }
    }
}
