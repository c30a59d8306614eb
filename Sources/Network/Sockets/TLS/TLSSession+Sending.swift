import Bytes
import CPosix
import Glibc

/// State shared by the TLS connections of one event loop, so that idle connections hold no buffers.
struct TLSScratch {
    lazy var method = TLSSession.Method()
    var plaintext = ByteBuffer()
    var ciphertext = ByteBuffer()
    /// The number of handshake steps in the current iteration of the event loop.
    var handshakeSteps = 0
}

/// The send path; as with a plain socket, the result is the plaintext bytes sent or a negative
/// `errno`.
///
/// Plaintext is reported as sent only when all its ciphertext is written. Until then the caller
/// retries with the same bytes, so its accounting does not depend on TLS.
extension TLSSession {
    /// The size of a batch, the plaintext encrypted for one system call: eight full TLS records.
    private static let batchBytes = 128 << 10
    /// The space for the record headers and authentication tags of a batch.
    private static let overheadBytes = 1 << 10

    var hasOutput: Bool { output.readableBytes > 0 }

    func send(_ parts: UnsafeMutableBufferPointer<iovec>, moreFollows: Bool) -> Int {
        if let result = finishBatch() { return result }
        let first = unsafe UnsafeRawBufferPointer(start: parts[0].iov_base, count: parts[0].iov_len)
        if parts.count == 1 || first.count >= TLSSession.batchBytes {
            return unsafe sendBatch(
                UnsafeRawBufferPointer(rebasing: first.prefix(TLSSession.batchBytes)),
                moreFollows: moreFollows || first.count > TLSSession.batchBytes)
        }
        // The parts are joined so that headers and body share a TLS record.
        return withPlaintextBuffer { joined in
            for index in parts.indices {
                let count = unsafe min(
                    parts[index].iov_len, TLSSession.batchBytes - joined.readableBytes)
                unsafe joined.writeBytes(
                    UnsafeRawBufferPointer(start: parts[index].iov_base, count: count))
            }
            return unsafe joined.withUnsafeReadableBytes {
                unsafe sendBatch($0, moreFollows: moreFollows)
            }
        }
    }

    func send(_ file: FileSlice, count limit: Int) -> Int {
        if let result = finishBatch() { return result }
        return withPlaintextBuffer { buffer in
            unsafe buffer.withUnsafeMutableWritableBytes {
                let count = unsafe pread(
                    file.descriptor, $0.baseAddress, min(limit, TLSSession.batchBytes),
                    off_t(file.offset))
                // The file is shorter than the slice.
                if count == 0 { return -Int(EIO) }
                if count < 0 { return errno == EINTR ? 0 : -Int(errno) }
                return unsafe sendBatch(
                    UnsafeRawBufferPointer(start: $0.baseAddress, count: count),
                    moreFollows: count < file.length)
            }
        }
    }

    /// Writes ``output`` to the socket; returns 0 if it is drained, or a negative `errno`.
    func flush() -> Int {
        guard hasOutput else { return 0 }
        let result = sendOutput(moreFollows: false)
        if result == 0 { output = ByteBuffer() }
        return result
    }

    private func sendOutput(moreFollows: Bool) -> Int {
        let count = unsafe output.withUnsafeReadableBytes { bytes in
            var part = unsafe iovec(
                iov_base: UnsafeMutableRawPointer(mutating: bytes.baseAddress), iov_len: bytes.count
            )
            return unsafe withUnsafeMutablePointer(to: &part) {
                unsafe connection.sendToSocket(.init(start: $0, count: 1), moreFollows: moreFollows)
            }
        }
        guard count >= 0 else { return count }
        output.moveReaderIndex(forwardBy: count)
        return hasOutput ? -Int(EAGAIN) : 0
    }

    /// Sends the remaining ciphertext of the previous batch.
    ///
    /// Returns that batch's plaintext length once it is fully sent, or a negative `errno`. Returns
    /// `nil` if no batch was pending, so that the caller may start the next one.
    private func finishBatch() -> Int? {
        let result = flush()
        guard result == 0 else { return result }
        defer { bytesInOutput = 0 }
        return bytesInOutput > 0 ? bytesInOutput : nil
    }

    private func sendBatch(_ bytes: UnsafeRawBufferPointer, moreFollows: Bool) -> Int {
        let loop = connection.loop
        swap(&output, &loop.tls.ciphertext)
        output.clear(minimumCapacity: TLSSession.batchBytes + TLSSession.overheadBytes)
        let result = unsafe encrypt(bytes) ? sendOutput(moreFollows: moreFollows) : -Int(EPROTO)
        var rest = ByteBuffer()
        if result == -Int(EAGAIN) {
            rest.writeImmutableBuffer(output)
            bytesInOutput = bytes.count
        }
        loop.tls.ciphertext = output
        output = rest
        return result == 0 ? bytes.count : result
    }

    private func withPlaintextBuffer(_ body: (inout ByteBuffer) -> Int) -> Int {
        var buffer = ByteBuffer()
        swap(&buffer, &connection.loop.tls.plaintext)
        buffer.clear(minimumCapacity: TLSSession.batchBytes)
        defer { connection.loop.tls.plaintext = buffer }
        return body(&buffer)
    }
}
