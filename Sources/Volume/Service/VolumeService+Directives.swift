package import ReplicaControl
package import Replication

extension VolumeService {
    /// How long a request waits after startup for a master to respond to the first heartbeat.
    static let firstResponseTimeout = Duration.seconds(3)

    /// Returns whether the masters keep a catalog, waiting briefly if none has responded yet.
    package func knownMasters() async -> ReplicaHost.Masters {
        let deadline = ContinuousClock.now + VolumeService.firstResponseTimeout
        while replicas.masters == .unknown, ContinuousClock.now < deadline {
            guard (try? await Task.sleep(for: .milliseconds(2))) != nil else { break }
        }
        return replicas.masters
    }

    /// Carries out `count` directives concurrently; `receive` gets each result with its index.
    package func perform(
        count: Int, _ directive: @escaping @Sendable (Int) throws(StepError) -> Directive,
        receive: @escaping @Sendable (Int, DirectiveResult) -> Void
    ) async {
        // Activating a replica needs the catalog's id. That id comes with a heartbeat response,
        // which may arrive after the first directive.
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
