import CPosix
import Glibc
import Locks

/// The main loop, of which each iteration is called a turn.
extension Loop {
    /// Runs the loop until ``stop()``.
    func run() {
        thread.store(UInt(pthread_self()), ordering: .relaxed)
        weed_mark_request_thread()
        var events = [UInt32](repeating: 0, count: Loop.eventsAtOnce)
        var tokens = [UInt64](repeating: 0, count: Loop.eventsAtOnce)
        while true {
            guard let timeout = waitTimeout() else { break }
            let count = unsafe events.withUnsafeMutableBufferPointer { events in
                unsafe tokens.withUnsafeMutableBufferPointer { tokens in
                    unsafe weed_epoll_wait(
                        epoll, events.baseAddress, tokens.baseAddress,
                        CInt(Loop.eventsAtOnce), timeout)
                }
            }
            // Fire only the timers that are due now. A timer that expires during dispatch waits for
            // the next poll, so that it cannot fire ahead of a socket event that happened before
            // it, such as an end of input.
            readClock()
            let dueBy = clock
            if count > 0 {
                for index in 0..<Int(count) { dispatch(tokens[index], events[index]) }
            }
            finishTurn(dueBy: dueBy)
        }
        thread.store(0, ordering: .relaxed)
    }

    static let eventsAtOnce = 256

    /// Returns the epoll timeout in milliseconds, -1 for no timeout, or `nil` to stop the loop.
    private func waitTimeout() -> CInt? {
        let hasWork = !laterWork.isEmpty || !ended.isEmpty || !unsent.isEmpty
        let (isCalled, isOver) = inbox.withLock { inbox in
            let isCalled = !inbox.jobs.isEmpty
            // If the loop is about to sleep, the next `post` must wake it.
            inbox.isAwake = isCalled || hasWork
            return (isCalled, inbox.mustStop && !isCalled && !hasWork)
        }
        if isOver { return nil }
        if isCalled || hasWork { return 0 }
        guard let due = timers.nextDue else { return -1 }
        readClock()
        guard due > clock else { return 0 }
        // Round up, so that the loop does not wake before the timer is due.
        return CInt(clamping: (due - clock + 999_999) / 1_000_000)
    }

    /// Asks the loop to exit after it has run all submitted work.
    func stop() {
        inbox.withLock { $0.mustStop = true }
        execute {}
    }

    private func dispatch(_ token: UInt64, _ events: UInt32) {
        if token == Loop.wakeupToken { return }
        let descriptor = Int(token & 0xffff_ffff)
        let generation = UInt32(truncatingIfNeeded: token >> 32)
        if descriptor < connections.count, let connection = connections[descriptor] {
            // Ignore a stale event for a descriptor that was closed and reused in this turn.
            if connection.generation == generation { connection.ready(events) }
        } else if let watcher = watchers[CInt(descriptor)] {
            watcher(events)
        }
    }

    /// Runs due timers and queued work, flushes writes, and reports closed connections.
    func finishTurn(dueBy: Int64) {
        tls.handshakeSteps = 0
        while let timer = timers.take(dueBy: dueBy) {
            guard let work = timer.work else { continue }
            if let interval = timer.interval {
                timer.due = max(dueBy, clock) &+ interval
                timers.insert(timer)
            } else {
                timer.cancel()
            }
            work()
        }
        if !laterWork.isEmpty {
            let works = laterWork
            laterWork = []
            laterWork.reserveCapacity(32)
            for work in works { work() }
        }
        var jobs: [Job] = []
        swap(&jobs, &spareJobs)
        inbox.withLock { inbox in
            inbox.isAwake = true
            swap(&jobs, &inbox.jobs)
        }
        for job in jobs { perform(job) }
        if !jobs.isEmpty { jobs.removeAll(keepingCapacity: jobs.count <= Loop.eventsAtOnce) }
        swap(&jobs, &spareJobs)
        sendAll()
        if !ended.isEmpty {
            let connections = ended
            ended = []
            for connection in connections { connection.notifyClosed() }
        }
    }

    private func sendAll() {
        guard !unsent.isEmpty else { return }
        var index = 0
        // `unsent` can grow here, because a callback may write to other connections.
        while index < unsent.count {
            unsent[index].sendScheduled()
            index += 1
        }
        unsent.removeAll(keepingCapacity: true)
    }

    // MARK: - Sockets

    /// Registers a listening or connecting socket, and calls `ready` with its events.
    func watch(_ descriptor: CInt, _ events: UInt32, _ ready: @escaping (UInt32) -> Void) {
        watchers[descriptor] = ready
        _ = weed_epoll_set(
            epoll, EPOLL_CTL_ADD, descriptor, events, UInt64(UInt32(bitPattern: descriptor)))
    }

    /// Forgets a socket that ``watch(_:_:_:)`` registered.
    func unwatch(_ descriptor: CInt) {
        watchers[descriptor] = nil
        _ = weed_epoll_set(epoll, EPOLL_CTL_DEL, descriptor, 0, 0)
    }

    func add(_ connection: Connection) {
        guard connection.script == nil else { return scripted.append(connection) }
        let index = Int(connection.descriptor)
        while connections.count <= index {
            connections.append(contentsOf: repeatElement(nil, count: max(64, connections.count)))
        }
        generation &+= 1
        connection.generation = generation
        connections[index] = connection
        _ = weed_epoll_set(
            epoll, EPOLL_CTL_ADD, connection.descriptor, connection.interest, connection.token)
    }

    func remove(_ connection: Connection) {
        if connection.script == nil {
            // A connection that was closed before `begin()` was never registered.
            if connection.generation > 0 { connections[Int(connection.descriptor)] = nil }
        } else {
            scripted.removeAll { $0 === connection }
        }
    }
}
