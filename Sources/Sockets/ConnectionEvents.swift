public import Bytes

/// What happens to a connection; called on its loop, one call at a time.
public protocol ConnectionEvents: AnyObject {
    /// Bytes have come, at most 64 KiB.
    ///
    /// They lie in the loop's own buffer: whoever keeps a slice of it after this returns keeps all of
    /// its memory, so copy what is small and stays.
    func received(_ bytes: ByteBuffer)
    /// So many bytes more have come to the end of the buffer given to ``Connection/fill(_:count:)``.
    ///
    /// The place for a checksum: they are in the processor's cache. Nothing of the buffer may be kept.
    func filling(_ buffer: ByteBuffer, new count: Int)
    /// All bytes that ``Connection/fill(_:count:)`` asked for are in its buffer, which is the caller's again.
    func filled(_ buffer: consuming ByteBuffer)
    /// The other side sends no more; it may still read.
    func inputClosed()
    /// Most of what was written has left, after ``Connection/isWritable`` was false.
    func becameWritable()
    /// The TLS settings that it was dialed with were replaced: close it when its work allows.
    func outdated()
    /// The connection is gone: the last call.
    ///
    /// Without an error it was closed on purpose, by either side.
    func closed(_ error: SocketError?)
}

extension ConnectionEvents {
    /// Needs no answer.
    public func filling(_ buffer: ByteBuffer, new count: Int) {}
    /// Needs no answer.
    public func filled(_ buffer: consuming ByteBuffer) {}
    /// Needs no answer.
    public func becameWritable() {}
    /// Needs no answer.
    public func outdated() {}
}
