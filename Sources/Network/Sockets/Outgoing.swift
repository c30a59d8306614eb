import Bytes
import CPosix
import Glibc

/// A byte range of an open file.
public struct FileSlice {
    let descriptor: CInt
    private(set) var offset: UInt64
    /// The length in bytes.
    public private(set) var length: Int
    /// Keeps the file open.
    let owner: AnyObject

    /// Creates a slice of `descriptor`, which must stay open for as long as `owner` lives.
    public init(descriptor: CInt, offset: UInt64, length: Int, owner: AnyObject) {
        self.descriptor = descriptor
        self.offset = offset
        self.length = length
        self.owner = owner
    }

    mutating func skip(_ count: Int) {
        offset += UInt64(count)
        length -= count
    }
}

/// The send queue of a connection.
struct Outgoing {
    private enum Part {
        case bytes(ByteBuffer)
        case slice(ArraySlice<UInt8>)
        case file(FileSlice)
    }

    /// The first buffer, stored inline so that a typical response needs no array.
    private var first = ByteBuffer()
    private var rest: [Part] = []
    /// The number of parts at the front of `rest` that have been sent.
    private var done = 0
    /// Bytes not sent yet.
    private(set) var count = 0
    /// The total number of bytes sent.
    private var sent: UInt64 = 0
    private var waiting: [(at: UInt64, then: (Bool) -> Void)] = []

    var isEmpty: Bool { count == 0 }

    /// The maximum size of one file send, so that other connections are not starved.
    private static let fileBytes = 1 << 20
    private static let partsAtOnce = 16

    mutating func append(_ bytes: ByteBuffer) {
        if count == 0 { first = bytes } else { rest.append(.bytes(bytes)) }
        count += bytes.readableBytes
    }

    mutating func append(_ slice: ArraySlice<UInt8>) {
        rest.append(.slice(slice))
        count += slice.count
    }

    mutating func append(_ file: FileSlice) {
        rest.append(.file(file))
        count += file.length
    }

    /// Sends queued data, stopping after about 2 MiB so that other connections get a turn.
    ///
    /// - Returns: 0 on success, or a negative `errno` if the socket failed or its buffer is full.
    mutating func send(to connection: Connection) -> Int {
        var budget = Outgoing.fileBytes * 2
        while count > 0 {
            let result: Int
            if first.readableBytes == 0, done < rest.count, case .file(var file) = rest[done] {
                result = connection.send(file, count: min(file.length, Outgoing.fileBytes))
                if result > 0 {
                    file.skip(result)
                    rest[done] = .file(file)
                    if file.length == 0 { done += 1 }
                }
            } else {
                result = sendBytes(to: connection)
                if result > 0 { dropBytes(result) }
            }
            guard result >= 0 else { return result }
            count -= result
            sent += UInt64(result)
            budget -= result
            // Yield to other connections. The next EPOLLOUT event resumes sending.
            if budget <= 0 { break }
        }
        if done == rest.count, done > 0 {
            rest.removeAll(keepingCapacity: rest.count < 64)
            done = 0
        }
        return 0
    }

    private func sendBytes(to connection: Connection) -> Int {
        unsafe withUnsafeTemporaryAllocation(of: iovec.self, capacity: Outgoing.partsAtOnce) {
            parts in
            var used = 0
            var moreFollows = false
            // The pointers stay valid, because the queue retains each buffer until it is sent.
            func add(_ bytes: UnsafeRawBufferPointer) {
                unsafe parts[used] = iovec(
                    iov_base: UnsafeMutableRawPointer(mutating: bytes.baseAddress),
                    iov_len: bytes.count)
                used += 1
            }
            if first.readableBytes > 0 { unsafe first.withUnsafeReadableBytes { unsafe add($0) } }
            for index in done..<rest.count {
                switch rest[index] {
                case .bytes(let bytes) where used < parts.count:
                    unsafe bytes.withUnsafeReadableBytes { unsafe add($0) }
                case .slice(let slice) where used < parts.count:
                    unsafe slice.withUnsafeBytes { unsafe add($0) }
                default: moreFollows = true
                }
                if moreFollows { break }
            }
            return unsafe connection.send(
                UnsafeMutableBufferPointer(rebasing: parts[..<used]), moreFollows: moreFollows)
        }
    }

    private mutating func dropBytes(_ sent: Int) {
        var left = sent
        if first.readableBytes > 0 {
            let count = min(left, first.readableBytes)
            first.moveReaderIndex(forwardBy: count)
            left -= count
            // Release the buffer, so that its owner can reuse the memory.
            if first.readableBytes == 0 { first = ByteBuffer() }
        }
        while left > 0 {
            switch rest[done] {
            case .bytes(var bytes) where bytes.readableBytes > left:
                bytes.moveReaderIndex(forwardBy: left)
                return rest[done] = .bytes(bytes)
            case .slice(let slice) where slice.count > left:
                return rest[done] = .slice(slice.dropFirst(left))
            case .bytes(let bytes): left -= bytes.readableBytes
            case .slice(let slice): left -= slice.count
            case .file: preconditionFailure("the socket took more bytes than it was given")
            }
            rest[done] = .bytes(ByteBuffer())
            done += 1
        }
    }

    // MARK: - Write callbacks

    mutating func whenWritten(_ then: @escaping (Bool) -> Void) {
        waiting.append((sent + UInt64(count), then))
    }

    /// Removes and returns the callbacks whose bytes have been sent.
    mutating func takeWritten() -> [(Bool) -> Void] {
        guard let next = waiting.first, next.at <= sent else { return [] }
        let written = waiting.prefix { $0.at <= sent }
        waiting.removeFirst(written.count)
        return written.map(\.then)
    }

    /// Removes and returns all remaining callbacks.
    mutating func takeAll() -> [(Bool) -> Void] {
        defer { waiting = [] }
        return waiting.map(\.then)
    }

    mutating func drop() {
        first = ByteBuffer()
        rest = []
        done = 0
        count = 0
    }
}
