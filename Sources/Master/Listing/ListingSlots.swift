import Locks

/// The limits on listings, each of which keeps a snapshot of the topology while it is read.
package struct ListingLimits: Sendable {
    /// The number of replicas above which a listing is large, and needs a slot.
    var smallReplicas = 2000
    /// The highest `limit` with which `/vol/replicas` needs no slot.
    package internal(set) var smallPage = 100
    /// The maximum number of large listings in progress, for HTTP and for gRPC each.
    var slots = 8
    /// The maximum number of listings that wait for a slot.
    var waiters = 256
    /// How long a listing waits for a slot.
    var queueTimeout = Duration.seconds(20)
    /// How long a reader may take for one piece.
    var stallTimeout = Duration.seconds(60)
    /// How long a whole listing may take.
    var totalTimeout = Duration.seconds(1800)
    /// The number of bytes after which a piece is sent.
    package internal(set) var pieceBytes = 256 << 10
}

/// Counts the large listings in progress, and makes further ones wait.
final class ListingSlots: Sendable {
    private let taken = Mutex(0)
    private let released = Broadcast()

    var count: Int { taken.withLock { $0 } }
    var waiterCount: Int { released.count }

    /// Takes a slot until ``release()``, waiting for one within the limits.
    func acquire(_ limits: ListingLimits) async throws {
        let deadline = ContinuousClock.now + limits.queueTimeout
        while !take(below: limits.slots) {
            let left = deadline - .now
            guard left > .zero, waiterCount < limits.waiters else {
                throw ListingError.busy(limit: limits.slots)
            }
            await released.wait(within: left) { count < limits.slots }
            try Task.checkCancellation()
        }
    }

    func release() {
        taken.withLock { $0 -= 1 }
        released.notifyAll()
    }

    private func take(below limit: Int) -> Bool {
        taken.withLock { count in
            guard count < limit else { return false }
            count += 1
            return true
        }
    }
}
