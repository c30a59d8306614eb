import Sockets
import Locks

/// Limits the memory held by the uploads to one directory, or by downloads, across all connections.
///
/// Only a body that has arrived may wait for memory, or use the ``headroom``. One that is still
/// arriving takes what is spare, and goes to a spool otherwise. So no upload waits for a client.
///
/// Reservations that do not fit wait in a FIFO queue, bounded by ``waitersLimit`` and ``timeout``.
package final class MemoryBudget: Sendable {
    /// The default capacity; with several directories, each gets half of this.
    static let defaultBytes = 96 << 20
    /// The largest ``headroom``.
    static let headroomBytes = 32 << 20
    /// The capacity of the separate budget for uploads that other servers replicate to this one.
    ///
    /// With one budget, two servers could fill it with client uploads and deadlock, each waiting
    /// for the other to accept the replicated writes.
    static let memberBytes = 64 << 20
    /// The maximum number of waiting uploads; more are refused at once.
    static let waitersLimit = 4096
    /// How long an upload waits for memory.
    static let timeout = Duration.seconds(20)

    private struct Waiter {
        let id: UInt64
        let bytes: Int
        let loop: Loop
        let start: @Sendable (Bool) -> Void
    }

    private struct State {
        var used = 0
        var nextID: UInt64 = 0
        var waiters: [Waiter] = []
    }

    package let capacity: Int
    /// The reserve for complete uploads: one that is still arriving must leave this much free.
    let headroom: Int
    private let state = Mutex(State())

    init(bytes: Int = MemoryBudget.defaultBytes) {
        capacity = bytes
        headroom = min(MemoryBudget.headroomBytes, bytes / 2)
    }

    /// The number of bytes currently reserved.
    package var used: Int { state.withLock { $0.used } }

    /// Reserves `bytes`, waiting if necessary, and then calls `start(true)` on `loop`.
    ///
    /// Calls `start(false)` on a timeout or if the queue is full. The call is synchronous if there
    /// is no wait. `bytes` is capped at the capacity.
    func reserve(
        _ bytes: Int, on loop: Loop, within timeout: Duration = MemoryBudget.timeout,
        _ start: @escaping @Sendable (Bool) -> Void
    ) {
        let wanted = min(bytes, capacity)
        enum Outcome { case granted, refused, waiting(UInt64) }
        let outcome = state.withLock { state -> Outcome in
            if state.waiters.isEmpty, state.used + wanted <= capacity {
                state.used += wanted
                return .granted
            }
            guard state.waiters.count < MemoryBudget.waitersLimit else { return .refused }
            state.nextID += 1
            let id = state.nextID
            state.waiters.append(Waiter(id: id, bytes: wanted, loop: loop, start: start))
            return .waiting(id)
        }
        switch outcome {
        case .granted: start(true)
        case .refused: start(false)
        case .waiting(let id):
            loop.execute { loop.after(timeout) { self.giveUp(id) } }
        }
    }

    /// Reserves `bytes` without waiting; fails if uploads are queued or fewer than `leaving` bytes
    /// would remain.
    func take(_ bytes: Int, leaving: Int = 0) -> Bool {
        state.withLock { state in
            guard state.waiters.isEmpty, state.used + bytes + leaving <= capacity else {
                return false
            }
            state.used += bytes
            return true
        }
    }

    /// Releases a reservation of `bytes`, and starts the waiters that now fit.
    func release(_ bytes: Int) {
        let ready = state.withLock { state -> [Waiter] in
            state.used -= min(bytes, capacity)
            guard !state.waiters.isEmpty else { return [] }
            var ready: [Waiter] = []
            while ready.count < state.waiters.count {
                let waiter = state.waiters[ready.count]
                guard state.used + waiter.bytes <= capacity else { break }
                state.used += waiter.bytes
                ready.append(waiter)
            }
            state.waiters.removeFirst(ready.count)
            return ready
        }
        for waiter in ready { waiter.loop.execute { waiter.start(true) } }
    }

    private func giveUp(_ id: UInt64) {
        let waiter = state.withLock { state -> Waiter? in
            guard let index = state.waiters.firstIndex(where: { $0.id == id }) else { return nil }
            return state.waiters.remove(at: index)
        }
        guard let waiter else { return }
        waiter.start(false)
        // Smaller waiters that queued behind this one may fit already.
        release(0)
    }
}
