import FoundationEssentials
import Glibc

/// The socket between `weed server` and the server of one disk, with a JSON message on each line.
struct DiskChannel {
    /// The parent's first message, which tells the child what it cannot read from the flags.
    struct Assignment: Codable {
        var position: Int
        /// The masters, each as `host:port.grpcPort`.
        var masters: String
        /// Why the child must leave its disk alone for a while, if it must.
        var obstacle: String?
        var foreign: ForeignDisk?
    }

    /// A directory that the masters have refused, because it belongs to another cluster.
    struct ForeignDisk: Codable {
        var directoryID: String?
        var cluster: String
    }

    /// The parent's further messages.
    enum Order: Codable {
        case leave, stop, sendMetrics
    }

    /// The child's messages.
    enum Report: Codable {
        /// The child takes requests; it has no disk if there is an `obstacle`.
        case serving(port: Int, volumes: Int, obstacle: String?)
        case joined, left
        case metrics(String)
        case foreign(ForeignDisk)
        /// The child is about to exit for this reason.
        case failed(String)
    }

    /// The exit code with which a child asks to be started again, because its disk has come or gone.
    static let restartCode: CInt = 75
    /// The longest message; the metrics of a server with many collections come closest.
    private static let lineLimit = 64 << 20
    private static let silenceMilliseconds: CInt = 500

    let descriptor: CInt
    private var buffer: [UInt8] = []

    init(_ descriptor: CInt) { self.descriptor = descriptor }

    /// Sends a message; without `waits`, it is dropped if the other process has stopped reading.
    static func send(_ message: some Encodable, to descriptor: CInt, waits: Bool) {
        guard let data = try? JSONEncoder().encode(message) else { return }
        var rest = ArraySlice(data + [UInt8(ascii: "\n")])
        let flags = CInt(MSG_NOSIGNAL) | (waits ? 0 : CInt(MSG_DONTWAIT))
        while !rest.isEmpty {
            let count = unsafe rest.withUnsafeBytes {
                unsafe Glibc.send(descriptor, $0.baseAddress, $0.count, flags)
            }
            guard count > 0 || errno == EINTR else { return }
            rest = rest.dropFirst(max(0, count))
        }
    }

    /// Blocks until the next message, and returns `nil` once the other process has gone.
    ///
    /// A process that is stuck in a disk never closes its end, so `hasGone` is asked during silence.
    mutating func receive<Message: Decodable>(_ type: Message.Type, hasGone: () -> Bool = { false })
        -> Message?
    {
        var searched = 0
        var piece = [UInt8](repeating: 0, count: 16 << 10)
        while buffer.count <= Self.lineLimit {
            if let end = buffer[searched...].firstIndex(of: UInt8(ascii: "\n")) {
                defer { buffer = Array(buffer[(end + 1)...]) }
                return try? JSONDecoder().decode(type, from: Data(buffer[..<end]))
            }
            searched = buffer.count
            var watched = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
            while unsafe poll(&watched, 1, Self.silenceMilliseconds) <= 0 {
                if hasGone() { return nil }
            }
            let count = unsafe read(descriptor, &piece, piece.count)
            guard count > 0 || (count < 0 && errno == EINTR) else { return nil }
            buffer += piece.prefix(max(0, count))
        }
        return nil
    }
}
