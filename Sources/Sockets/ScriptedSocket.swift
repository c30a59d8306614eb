internal import CPosix
internal import Glibc
internal import Synchronization

/// A test's stand-in for a socket: the test decides what arrives, in which pieces, and how much is taken.
///
/// Used with a loop without a thread (``Loops/manual()``), on the test's thread only.
@safe public final class ScriptedSocket {
    /// What the next calls to receive find.
    public enum Arrival {
        /// Bytes; what the caller has no room for stays for the next call.
        case bytes([UInt8])
        /// Nothing, though the loop was told that there is something.
        case nothing
        /// A signal came in between.
        case interruption
        /// The other side sends no more.
        case end
        /// The connection failed with an `errno` value.
        case failure(CInt)
    }

    /// What is still to arrive.
    public var arrivals: [Arrival] = []
    /// How many bytes of the next calls to send are taken; `.max` when the list is empty, 0: the socket is full.
    public var room: [Int] = []
    /// All that was sent.
    public private(set) var sent: [UInt8] = []
    /// Whether our side was closed for sending.
    public private(set) var isOutputClosed = false
    /// Whether the connection was closed by our side.
    public private(set) var isClosed = false
    /// Whether the socket has failed, and the loop is told of it unasked.
    public var hasFailed = false

    let remoteAddress: String
    let remotePort: UInt16

    /// A connection from an address.
    public init(remoteAddress: String = "127.0.0.1", remotePort: UInt16 = 40_000) {
        self.remoteAddress = remoteAddress
        self.remotePort = remotePort
    }

    /// Takes what was sent.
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

    /// What the system would tell the loop of, of what it is interested in.
    func events(_ interest: UInt32) -> UInt32 {
        var events: UInt32 = 0
        if !arrivals.isEmpty { events |= EPOLLIN.rawValue }
        if room.first != 0 { events |= EPOLLOUT.rawValue }
        events &= interest
        if hasFailed { events |= EPOLLERR.rawValue }
        // a full socket has room the next time that it is asked
        if room.first == 0, interest & EPOLLOUT.rawValue != 0 { room.removeFirst() }
        return events
    }
}

extension Loop {
    /// Does `work` as if it ran on this loop without a thread.
    public func perform<R>(_ work: () throws -> R) rethrows -> R {
        precondition(isManual, "the loop has a thread of its own")
        let before = thread.exchange(UInt(pthread_self()), ordering: .relaxed)
        defer { thread.store(before, ordering: .relaxed) }
        return try work()
    }

    /// Opens a connection that a test moves.
    public func open(_ socket: ScriptedSocket, _ accept: (Connection) -> Void) {
        perform {
            let connection = Connection(script: socket, loop: self)
            accept(connection)
            connection.begin()
        }
    }

    /// Takes a turn: every socket that has something to tell is told of, then come timers and work.
    ///
    /// Gives whether there was anything to do.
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

    /// Takes turns until there is nothing left to do; at most `limit`, which a loop that spins would reach.
    public func settle(limit: Int = 100_000) {
        for _ in 0..<limit where !turn() { return }
        preconditionFailure("the loop still has work after \(limit) turns")
    }

    /// Lets time pass; what is due comes with the next turn.
    public func advance(by duration: Duration) {
        precondition(isManual, "the loop has a clock of its own")
        perform { clock += duration.nanoseconds }
    }
}
