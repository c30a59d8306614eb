import Bytes
import Glibc

/// One end of a pipe between a volume server and an image worker process.
///
/// Deadlines work only if the descriptor is non-blocking.
struct Pipe: Sendable {
    enum Failure: Error {
        case closed, timedOut
    }

    let descriptor: CInt

    /// Reads exactly `count` bytes.
    func read(_ count: Int, until deadline: ContinuousClock.Instant?) throws(Failure) -> ByteBuffer
    {
        var buffer = ByteBuffer(capacity: count)
        guard count > 0 else { return buffer }
        try unsafe buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: count) {
            (room) throws(Failure) in
            try unsafe fill(
                UnsafeMutableRawBufferPointer(rebasing: room[..<count]), until: deadline)
            return count
        }
        return buffer
    }

    /// Reads until `room` is full.
    func fill(
        _ room: UnsafeMutableRawBufferPointer, until deadline: ContinuousClock.Instant?
    ) throws(Failure) {
        guard let base = room.baseAddress else { return }
        try transfer(room.count, when: POLLIN, until: deadline) {
            unsafe Glibc.read(descriptor, base + $0, room.count - $0)
        }
    }

    func write(_ bytes: ByteBuffer, until deadline: ContinuousClock.Instant?) throws(Failure) {
        try unsafe bytes.withUnsafeReadableBytes { (bytes) throws(Failure) in
            try unsafe write(bytes, until: deadline)
        }
    }

    func write(
        _ bytes: UnsafeRawBufferPointer, until deadline: ContinuousClock.Instant?
    ) throws(Failure) {
        guard let base = bytes.baseAddress else { return }
        try transfer(bytes.count, when: POLLOUT, until: deadline) {
            unsafe Glibc.write(descriptor, base + $0, bytes.count - $0)
        }
    }

    /// Repeats `call`, passing the current offset, until `count` bytes have been transferred.
    ///
    /// Whenever the pipe is not ready, this waits for the `poll` event `event`.
    private func transfer(
        _ count: Int, when event: CInt, until deadline: ContinuousClock.Instant?,
        _ call: (Int) -> Int
    ) throws(Failure) {
        var done = 0
        while done < count {
            let result = call(done)
            if result > 0 {
                done += result
                continue
            }
            guard result < 0, errno == EAGAIN || errno == EINTR else { throw .closed }
            let left = deadline.map { ($0 - .now) / .milliseconds(1) }
            if let left, left <= 0 { throw .timedOut }
            var wait = pollfd(fd: descriptor, events: Int16(event), revents: 0)
            _ = unsafe poll(&wait, 1, left.map { CInt($0) + 1 } ?? -1)
        }
    }
}
