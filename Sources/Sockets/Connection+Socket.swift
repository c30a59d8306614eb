internal import CPosix
internal import Glibc

/// The calls of the system; a test's stand-in answers in its place.
extension Connection {
    /// Bytes received; 0 at the end, a negative `errno` when there are none.
    func receive(into buffer: UnsafeMutableRawBufferPointer) -> Int {
        if let tls { return unsafe tls.receive(into: buffer) }
        return unsafe receiveFromSocket(into: buffer)
    }

    /// The next byte, which stays in the socket; a negative `errno` when there is none.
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

    /// Bytes that the system took, or a negative `errno`.
    func send(_ parts: UnsafeMutableBufferPointer<iovec>, moreFollows: Bool) -> Int {
        if let tls { return unsafe tls.send(parts, moreFollows: moreFollows) }
        return unsafe sendToSocket(parts, moreFollows: moreFollows)
    }

    func sendToSocket(_ parts: UnsafeMutableBufferPointer<iovec>, moreFollows: Bool) -> Int {
        if let script { return unsafe script.send(parts) }
        // a connection that is gone is an error and no signal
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
        // the loop's thread blocks SIGPIPE: this call has no flag against it
        let count = unsafe sendfile(descriptor, file.descriptor, &offset, limit)
        // the file is shorter than whoever wrote it thought
        if count == 0 { return -Int(EIO) }
        if count > 0 { return count }
        return errno == EINTR ? 0 : -Int(errno)
    }

    func shutdownOutput() {
        if let script { return script.closeOutput() }
        _ = shutdown(descriptor, CInt(SHUT_WR))
    }

    /// Why the socket failed; `nil` when it did not.
    func pendingError() -> SocketError? {
        guard script == nil else { return nil }
        let code = socketError(descriptor)
        return code == 0 ? nil : SocketError(code: code)
    }

    /// Ends the connection when what was sent is not acknowledged in this time.
    public func setAcknowledgeLimit(_ time: Duration) {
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

    /// Sends what is not acknowledged again after this time, from Linux 6.15 on; the usual least is 200 ms.
    public func setRetransmitPause(_ time: Duration) {
        guard script == nil else { return }
        // TCP_RTO_MIN_US, which headers do not have yet
        let option: CInt = 45
        var microseconds = CInt(clamping: max(1, time.nanoseconds / 1000))
        _ = unsafe setsockopt(
            descriptor, CInt(IPPROTO_TCP), option, &microseconds,
            socklen_t(MemoryLayout<CInt>.size))
    }

    /// The address of the other side, without a port; an IPv4 one as such also on a socket for both.
    public var remoteAddress: String { peer.text }

    /// Whether the other side is on this machine.
    public var isFromLoopback: Bool { peer.address.isLoopback }

    /// Whether the other side has closed its output, also behind bytes that have not been received yet.
    package var hasPeerClosed: Bool {
        // poll and epoll share these bits.
        var request = pollfd(fd: descriptor, events: Int16(EPOLLRDHUP.rawValue), revents: 0)
        guard script == nil, !isClosed else { return isClosed }
        return unsafe poll(&request, 1, 0) > 0
    }

    /// The port of the other side.
    public var remotePort: Int { Int(peer.port) }

    /// The address that the other side reached us at.
    public var localAddress: String {
        if let localName { return localName }
        let name = script == nil ? PeerName(localOf: descriptor).text : "127.0.0.1"
        localName = name
        return name
    }
}

/// The error that a socket has stored, which is taken from it.
func socketError(_ descriptor: CInt) -> CInt {
    var code: CInt = 0
    var length = socklen_t(MemoryLayout<CInt>.size)
    _ = unsafe getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &code, &length)
    return code
}
