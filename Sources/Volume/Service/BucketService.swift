import Platform
package import BucketMessages
import BucketStorage
package import HTTPServer
import Locks
import Model
import Needles
import Replication
package import Sockets

/// Runs a ``BucketHost`` on a volume server.
package final class BucketService: Sendable {
    /// How often the ordered indexes catch up without a listing.
    private static let indexInterval = Duration.seconds(5)

    private let host: BucketHost
    private let path: WritePath
    private let indexing: Task<Void, Never>

    init(_ path: WritePath, _ environment: ServerEnvironment) {
        self.path = path
        host = BucketHost(path.replicas, environment) { [clock = path.store.clock] in
            clock.time
        } spawn: { work in
            Task.detached { await work() }
        }
        indexing = Task.detached { [host, store = path.store, replicas = path.replicas] in
            let feed = store.makeChangeFeed()
            while (try? await Task.sleep(for: Self.indexInterval)) != nil {
                let volumes = feed.take().compactMap(store.volume)
                await host.indexes.maintain(
                    volumes.filter { $0.kind.hasOrderedIndex && replicas.isMember($0) })
            }
        }
    }

    /// Serves a gateway's request; `inputEnd` tells when a gateway in another process has given up.
    package func perform(_ request: HostRequest, on loop: Loop, inputEnd: InputEnd? = nil)
        async throws(BucketError) -> HostReply
    {
        let client = ChangeClient(inputEnd)
        return try await host.perform(request) { [path] change, volume in
            // The other members can go on without this one, unless the change gets stuck here first.
            if volume.monitor?.isHanging == true,
                (path.replicas.members(of: volume)?.count ?? 0) > 1
            {
                return .failure(.busy("the disk of volume \(volume.id) does not respond"))
            }
            var mutation = Mutation(change)
            mutation.client = client
            return await withCheckedContinuation { continuation in
                path.submit(mutation, to: volume, on: loop) { continuation.resume(returning: $0) }
            }
        }
    }

    /// Serves a gateway in this process, if that needs no wait.
    package func answerAtOnce(_ request: HostRequest) -> HostReply? { host.answerAtOnce(request) }

    /// Stops the indexing; blocks.
    func stop() {
        indexing.cancel()
        host.indexes.close()
    }
}
