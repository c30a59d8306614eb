import CPosix
import Glibc
import Locks

/// A mock socket that lets a test control the result of each receive and send call.
///
/// It needs a manual loop (``Loops/manual()``), whose iterations (turns) the test runs on its own
/// thread.
@safe public final class ScriptedSocket {
    /// The result of one receive call.
    public enum Arrival {
        /// Input data; bytes that do not fit in the caller's buffer remain for the next call.
        case bytes([UInt8])
        /// A spurious wakeup (`EAGAIN`).
        case nothing
        /// An interruption by a signal (`EINTR`).
        case interruption
        /// The end of input.
        case end
        /// The connection failed with an `errno` value.
        case failure(CInt)
    }

    /// The results of the upcoming receive calls.
    public var arrivals: [Arrival] = []
    /// The number of bytes that each upcoming send call accepts.
    ///
    /// Zero simulates a full socket. Sends are unlimited when the list is empty.
    public var room: [Int] = []
    /// The bytes sent so far.
    public private(set) var sent: [UInt8] = []
    /// Whether the code under test has shut the socket down for sending.
    public private(set) var isOutputClosed = false
    /// Whether the code under test has closed the socket.
    public private(set) var isClosed = false
    /// Whether the socket reports `EPOLLERR`, regardless of the registered events.
    public var hasFailed = false

    let remoteAddress: String
    let remotePort: UInt16

    /// Creates a socket with the given peer address.
    public init(remoteAddress: String = "127.0.0.1", remotePort: UInt16 = 40_000) {
        self.remoteAddress = remoteAddress
        self.remotePort = remotePort
    }

    /// Returns and clears the bytes sent so far.
    public func takeSent() -> [UInt8] {
        defer { sent = [] }
        return sent
    }

    func receive(into buffer: UnsafeMutableRawBufferPointer) -> Int {
        guard let next = arrivals.first else { return -Int(EAGAIN) }
        if case .end = next { return 0 }
        arrivals.removeFirst()
        switch next {
        case .bytes(let bytes):
            let count = min(bytes.count, buffer.count)
            unsafe buffer.copyBytes(from: bytes.prefix(count))
            if count < bytes.count { arrivals.insert(.bytes(Array(bytes[count...])), at: 0) }
            return count
        case .nothing: return -Int(EAGAIN)
        case .interruption: return -Int(EINTR)
        case .failure(let code): return -Int(code)
        case .end: return 0
        }
    }

    func peek(into buffer: UnsafeMutableRawBufferPointer) -> Int {
        let count = unsafe receive(into: buffer)
        if count > 0 { arrivals.insert(.bytes(unsafe Array(buffer[..<count])), at: 0) }
        return count
    }

    private func take(_ wanted: Int) -> Int {
        guard let room = room.first else { return wanted }
        self.room.removeFirst()
        return min(room, wanted)
    }

    func send(_ parts: UnsafeMutableBufferPointer<iovec>) -> Int {
        var all: [UInt8] = []
        for index in parts.indices {
            let part = unsafe parts[index]
            unsafe all += UnsafeRawBufferPointer(start: part.iov_base, count: part.iov_len)
        }
        let count = take(all.count)
        guard count > 0 else { return -Int(EAGAIN) }
        sent += all.prefix(count)
        return count
    }

    func send(_ file: FileSlice, count limit: Int) -> Int {
        let count = take(limit)
        guard count > 0 else { return -Int(EAGAIN) }
        var bytes = [UInt8](repeating: 0, count: count)
        let read = unsafe pread(file.descriptor, &bytes, count, off_t(file.offset))
        guard read > 0 else { return -Int(EIO) }
        sent += bytes.prefix(read)
        return read
    }

    func closeOutput() { isOutputClosed = true }
    func close() { isClosed = true }

    /// Returns the events that epoll would report for the mask `interest`.
    func events(_ interest: UInt32) -> UInt32 {
        var events: UInt32 = 0
        if !arrivals.isEmpty { events |= EPOLLIN.rawValue }
        if room.first != 0 { events |= EPOLLOUT.rawValue }
        events &= interest
        if hasFailed { events |= EPOLLERR.rawValue }
        // A full socket becomes writable at the next poll.
        if room.first == 0, interest & EPOLLOUT.rawValue != 0 { room.removeFirst() }
        return events
    }
}

extension Loop {
    /// Runs `work` on the calling thread as if it were the thread of this manual loop.
    public func perform<R>(_ work: () throws -> R) rethrows -> R {
        precondition(isManual, "the loop has a thread of its own")
        let before = thread.exchange(UInt(pthread_self()), ordering: .relaxed)
        defer { thread.store(before, ordering: .relaxed) }
        return try work()
    }

    /// Opens a connection on a mock socket.
    public func open(_ socket: ScriptedSocket, _ accept: (Connection) -> Void) {
        perform {
            let connection = Connection(script: socket, loop: self)
            accept(connection)
            connection.begin()
        }
    }

    /// Runs one turn of a manual loop: socket events, then timers and queued work.
    ///
    /// - Returns: Whether there was any work.
    @discardableResult
    public func turn() -> Bool {
        perform {
            let dueBy = clock
            var wasBusy = inbox.withLock { !$0.jobs.isEmpty }
            wasBusy = wasBusy || !laterWork.isEmpty || !unsent.isEmpty || !ended.isEmpty
            wasBusy = wasBusy || (timers.nextDue ?? .max) <= dueBy
            for connection in scripted {
                guard let script = connection.script, !connection.isClosed else { continue }
                let events = script.events(connection.interest)
                guard events != 0 else { continue }
                wasBusy = true
                connection.ready(events)
            }
            finishTurn(dueBy: dueBy)
            return wasBusy
        }
    }

    /// Runs turns until the loop is idle; traps if it is still busy after `limit` turns.
    public func settle(limit: Int = 100_000) {
        for _ in 0..<limit where !turn() { return }
        preconditionFailure("the loop still has work after \(limit) turns")
    }

    /// Advances the clock of a manual loop, so that due timers fire in the next turn.
    public func advance(by duration: Duration) {
        precondition(isManual, "the loop has a clock of its own")
        perform { clock += duration.nanoseconds }
    }
}
