internal import ClusterClient
internal import Flags
internal import Glibc
internal import Model
internal import Raft
internal import Sockets
internal import Volume

/// Checks of single flags; the errors say which flag it is and what it takes.
enum Checked {
    /// Most directories of one server.
    static let directoryLimit = 64
    /// Most event loop threads.
    static let threadLimit = 256
    /// Bytes of the largest upload: a record's size is a signed 32-bit number, and includes its metadata.
    static let fileSizeLimit: UInt64 = 2047 << 20

    /// The parts of a list with commas, without blanks around them.
    static func list(_ text: String) -> [String] {
        text.split(separator: ",").map { part in
            String(part.drop { $0.isWhitespace }.reversed().drop { $0.isWhitespace }.reversed())
        }.filter { !$0.isEmpty }
    }

    /// A port; 0 is a free one.
    static func port(_ value: Int, _ flag: String) throws -> Int {
        guard (0...65_535).contains(value) else {
            throw UsageError("-\(flag)=\(value) is not a port, 0 to 65535")
        }
        return value
    }

    /// The gRPC port beside an HTTP port: as given, else 10000 above it.
    static func grpcPort(_ value: Int?, _ flag: String, beside http: Int) throws -> Int {
        if let value { return try port(value, flag) }
        guard http != 0 else { return 0 }
        guard http + 10_000 <= 65_535 else {
            throw UsageError(
                "HTTP port \(http) is too high for the default gRPC port (port + 10000): set -\(flag)"
            )
        }
        return http + 10_000
    }

    /// An address that clients can be sent to, without slashes at its end; `nil` for none.
    static func publicURL(_ text: String, _ flag: String) throws -> String? {
        guard !text.isEmpty else { return nil }
        guard PublicURL(text) != nil else {
            throw UsageError(
                "-\(flag)=\(text) is not a valid public address: use files.example.org:8080 or "
                    + "https://files.example.org/weed01")
        }
        return String(text.reversed().drop { $0 == "/" }.reversed())
    }

    /// The entries of a white list.
    static func whiteList(_ text: String) throws -> [String] {
        let entries = list(text)
        if let bad = entries.first(where: { IPNetwork($0) == nil }) {
            throw UsageError(
                "-whiteList: \"\(bad)\" is not an IP address or network, such as 10.1.2.3, "
                    + "10.0.0.0/8 or fd00::/8")
        }
        return entries
    }

    /// Masters, each `host:port`, or `none`; empty is not given.
    static func peers(_ text: String, _ flag: String) throws -> PeerList {
        let peers = PeerList(flag: text.lowercased() == "none" ? "none" : text)
        guard case .list(let addresses) = peers else { return peers }
        return .list(
            try addresses.map { address in
                guard let master = PeerAddress(argument: address[...]) else {
                    throw UsageError(
                        "-\(flag): \"\(address)\" is not host:port; expected a comma-separated "
                            + "list, or none"
                    )
                }
                return master.http
            })
    }

    /// Megabytes in bytes.
    static func megabytes(_ value: Int, _ flag: String) throws -> UInt64 {
        guard (1...8_000_000).contains(value) else {
            throw UsageError("-\(flag)=\(value) is not a number of megabytes, 1 to 8000000")
        }
        return UInt64(value) << 20
    }

    /// A number of seconds from a range.
    static func seconds(_ value: Int, _ flag: String, _ range: ClosedRange<Int>) throws -> Int {
        guard range.contains(value) else {
            throw UsageError(
                "-\(flag)=\(value) is not a number of seconds from \(range.lowerBound) to "
                    + "\(range.upperBound)")
        }
        return value
    }

    /// One value for all directories, or one for each.
    static func count(_ count: Int, _ flag: String, _ directories: Int) throws {
        guard count == 1 || count == directories else {
            throw UsageError(
                "-\(flag) has \(count) values for \(directories) directories: give one value, or "
                    + "one per directory"
            )
        }
    }

    /// Ports of which no two may be the same.
    static func distinct(_ ports: [(flag: String, port: Int)]) throws {
        for (index, one) in ports.enumerated() where one.port != 0 {
            if let other = ports[..<index].first(where: { $0.port == one.port }) {
                throw UsageError(
                    "-\(other.flag) and -\(one.flag) use the same port: \(one.port)")
            }
        }
    }
}
