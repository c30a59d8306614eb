public import Bytes

/// The callbacks of a connection, which run serially on its event loop.
public protocol ConnectionEvents: AnyObject {
    /// Called with up to 64 KiB of input.
    ///
    /// The bytes are in the loop's shared buffer. A retained slice keeps that whole buffer alive,
    /// so copy small values that outlive the call.
    func received(_ bytes: ByteBuffer)
    /// Called after `count` bytes were appended to the buffer of ``Connection/fill(_:count:)``.
    ///
    /// Compute checksums here, while the bytes are in the CPU cache. Do not retain the buffer.
    func filling(_ buffer: ByteBuffer, new count: Int)
    /// Called when ``Connection/fill(_:count:)`` completes, to return ownership of its buffer.
    func filled(_ buffer: consuming ByteBuffer)
    /// Called when the peer has closed its output; the peer may still be reading.
    func inputClosed()
    /// Called when ``Connection/isWritable`` becomes true again.
    func becameWritable()
    /// Called when the TLS settings that the connection was dialed with have been replaced.
    ///
    /// The handler should close the connection as soon as its work allows.
    func outdated()
    /// Called last, after the connection has closed; `error` is `nil` for a deliberate close.
    func closed(_ error: SocketError?)
}

extension ConnectionEvents {
    /// Does nothing by default.
    public func filling(_ buffer: ByteBuffer, new count: Int) {}
    /// Does nothing by default.
    public func filled(_ buffer: consuming ByteBuffer) {}
    /// Does nothing by default.
    public func becameWritable() {}
    /// Does nothing by default.
    public func outdated() {}
}
