import CPosix
import Glibc

/// The system calls of a connection, which a `ScriptedSocket` replaces in tests.
extension Connection {
    /// Returns the number of bytes received, 0 at end of input, or a negative `errno`.
    func receive(into buffer: UnsafeMutableRawBufferPointer) -> Int {
        if let tls { return unsafe tls.receive(into: buffer) }
        return unsafe receiveFromSocket(into: buffer)
    }

    /// Returns the next byte without consuming it, or a negative `errno`.
    func peekAtSocket() -> Int {
        var byte: UInt8 = 0
        let count = unsafe withUnsafeMutableBytes(of: &byte) {
            if let script { return unsafe script.peek(into: $0) }
            let count = unsafe recv(descriptor, $0.baseAddress, 1, CInt(MSG_PEEK))
            return count >= 0 ? count : -Int(errno)
        }
        return count > 0 ? Int(byte) : count == 0 ? -Int(EPIPE) : count
    }

    func receiveFromSocket(into buffer: UnsafeMutableRawBufferPointer) -> Int {
        if let script { return unsafe script.receive(into: buffer) }
        let count = unsafe weed_receive(descriptor, buffer.baseAddress, buffer.count)
        return count >= 0 ? count : -Int(errno)
    }

    /// Returns the number of bytes sent, or a negative `errno`.
    func send(_ parts: UnsafeMutableBufferPointer<iovec>, moreFollows: Bool) -> Int {
        if let tls { return unsafe tls.send(parts, moreFollows: moreFollows) }
        return unsafe sendToSocket(parts, moreFollows: moreFollows)
    }

    func sendToSocket(_ parts: UnsafeMutableBufferPointer<iovec>, moreFollows: Bool) -> Int {
        if let script { return unsafe script.send(parts) }
        // With MSG_NOSIGNAL, a broken connection returns an error instead of raising SIGPIPE.
        let flags = CInt(MSG_NOSIGNAL) | (moreFollows ? CInt(MSG_MORE) : 0)
        var count: Int
        if parts.count == 1 {
            count = unsafe weed_send(descriptor, parts[0].iov_base, parts[0].iov_len, flags)
        } else {
            var message = unsafe msghdr()
            unsafe message.msg_iov = parts.baseAddress
            unsafe message.msg_iovlen = parts.count
            count = unsafe sendmsg(descriptor, &message, flags)
        }
        if count < 0 { count = -Int(errno) }
        return count == -Int(EINTR) ? 0 : count
    }

    /// Like ``send(_:moreFollows:)``, from a file.
    func send(_ file: FileSlice, count limit: Int) -> Int {
        if let tls { return tls.send(file, count: limit) }
        if let script { return script.send(file, count: limit) }
        var offset = off_t(file.offset)
        // `sendfile` has no MSG_NOSIGNAL flag, so SIGPIPE is masked on the loop's thread instead.
        let count = unsafe sendfile(descriptor, file.descriptor, &offset, limit)
        // The file ends before the slice does.
        if count == 0 { return -Int(EIO) }
        if count > 0 { return count }
        return errno == EINTR ? 0 : -Int(errno)
    }

    func shutdownOutput() {
        if let script { return script.closeOutput() }
        _ = shutdown(descriptor, CInt(SHUT_WR))
    }

    /// Returns and clears the socket's pending error, if any.
    func pendingError() -> SocketError? {
        guard script == nil else { return nil }
        let code = socketError(descriptor)
        return code == 0 ? nil : SocketError(code: code)
    }

    /// Makes the connection fail if sent data stays unacknowledged for `time`.
    public func setUserTimeout(_ time: Duration) {
        guard script == nil else { return }
        var milliseconds = CInt(clamping: max(1, time.nanoseconds / 1_000_000))
        _ = unsafe setsockopt(
            descriptor, CInt(IPPROTO_TCP), TCP_USER_TIMEOUT, &milliseconds,
            socklen_t(MemoryLayout<CInt>.size))
    }

    /// Sets whether closing the socket resets the connection, also when the process is killed.
    ///
    /// After a normal close the kernel keeps retransmitting unacknowledged bytes; a reset discards them.
    public func setResetsOnClose(_ isOn: Bool) {
        guard script == nil, !isClosed else { return }
        var option = linger(l_onoff: isOn ? 1 : 0, l_linger: 0)
        _ = unsafe setsockopt(
            descriptor, SOL_SOCKET, SO_LINGER, &option, socklen_t(MemoryLayout<linger>.size))
    }

    /// Sets the minimum retransmission timeout (normally 200 ms) on Linux 6.15 or later.
    public func setMinRetransmitTimeout(_ time: Duration) {
        guard script == nil else { return }
        // This is TCP_RTO_MIN_US, which the system headers do not define yet.
        let option: CInt = 45
        var microseconds = CInt(clamping: max(1, time.nanoseconds / 1000))
        _ = unsafe setsockopt(
            descriptor, CInt(IPPROTO_TCP), option, &microseconds,
            socklen_t(MemoryLayout<CInt>.size))
    }

    /// Limits the bytes that the kernel queues beyond those that the peer has room for.
    package func limitKernelQueue(to bytes: Int) {
        guard script == nil, !isClosed else { return }
        var limit = CInt(clamping: bytes)
        _ = unsafe setsockopt(
            descriptor, CInt(IPPROTO_TCP), TCP_NOTSENT_LOWAT, &limit,
            socklen_t(MemoryLayout<CInt>.size))
    }

    /// The kernel's count of the bytes that the peer has acknowledged, and of those that still
    /// wait for room at the peer.
    package var delivery: (acknowledged: UInt64, queued: Int) {
        guard script == nil, !isClosed else { return (0, 0) }
        // The C library's `tcp_info` ends before `tcpi_bytes_acked` and `tcpi_notsent_bytes`, which
        // are at the offsets 120 and 144 of the kernel's.
        return unsafe withUnsafeTemporaryAllocation(byteCount: 148, alignment: 8) { info in
            var length = socklen_t(info.count)
            guard
                unsafe getsockopt(
                    descriptor, CInt(IPPROTO_TCP), TCP_INFO, info.baseAddress, &length) == 0,
                length == 148
            else { return (0, 0) }
            return unsafe (
                info.load(fromByteOffset: 120, as: UInt64.self),
                Int(info.load(fromByteOffset: 144, as: UInt32.self))
            )
        }
    }

    /// The peer's IP address, with an IPv4-mapped address formatted as IPv4.
    public var remoteAddress: String { peer.text }

    /// The peer's IP address in binary form, or `nil` if it is unknown.
    public var remoteIP: IPAddress? {
        peer.address == IPAddress(high: 0, low: 0) ? nil : peer.address
    }

    /// Whether the peer has a loopback address.
    public var isFromLoopback: Bool { peer.address.isLoopback }

    /// The peer's port.
    public var remotePort: Int { Int(peer.port) }

    /// The local IP address of the connection.
    public var localAddress: String {
        if let localName { return localName }
        let name = script == nil ? PeerName(localOf: descriptor).text : "127.0.0.1"
        localName = name
        return name
    }
}

/// Returns and clears the pending error (`SO_ERROR`) of a socket.
func socketError(_ descriptor: CInt) -> CInt {
    var code: CInt = 0
    var length = socklen_t(MemoryLayout<CInt>.size)
    _ = unsafe getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &code, &length)
    return code
}
