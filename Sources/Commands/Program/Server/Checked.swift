import ClusterClient
import CommandSupport
import Flags
import Glibc
import Model
import Raft
import Sockets
import Volume

/// Validators for flag values, whose errors name the flag and the values that it accepts.
enum Checked {
    /// The maximum number of data directories per server.
    static let directoryLimit = 64
    /// The maximum upload size; a record with its metadata must fit a signed 32-bit size field.
    static let fileSizeLimit: UInt64 = 2047 << 20

    /// Validates a port number, which may be 0.
    static func port(_ value: Int, _ flag: String) throws -> Int {
        guard (0...65_535).contains(value) else {
            throw UsageError("-\(flag)=\(value) is not a port, 0 to 65535")
        }
        return value
    }

    /// Returns the given gRPC port, or the HTTP port plus 10000 by default.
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

    /// Validates a name or an address, which may be empty.
    @discardableResult
    static func name(_ text: String, _ flag: String) throws(UsageError) -> String {
        guard !text.isEmpty, let flaw = SettingText.flaw(of: text, as: .name) else { return text }
        throw UsageError("-\(flag)=\(text.shellWord) \(flaw)")
    }

    /// Splits a flag that has one value or one for each directory, so that none can be left out.
    static func perDirectory(_ text: String, _ flag: String, _ directories: Int, example: String)
        throws -> [String]
    {
        let items = CommaList.items(text)
        guard directories > 1, items.count == 1, text.contains(",") else { return items }
        throw UsageError(
            "-\(flag)=\(text.shellWord) has an empty item: give one value, or one per directory, "
                + "as in \(example)")
    }

    /// Validates a public URL and strips its trailing slashes; returns `nil` for an empty string.
    static func publicURL(_ text: String, _ flag: String) throws -> String? {
        guard !text.isEmpty else { return nil }
        guard PublicURL(text) != nil else {
            throw UsageError(
                "-\(flag)=\(text) is not a valid public address: use files.example.org:8080 or "
                    + "https://files.example.org/weed01")
        }
        try name(text, flag)
        // A path alone is relative to the host that redirects the client.
        if !text.hasPrefix("/") || text.hasPrefix("//") {
            try HostSetting.checkHost(of: text, flag)
        }
        return String(text.reversed().drop { $0 == "/" }.reversed())
    }

    /// Parses a comma-separated list of IP addresses and networks.
    static func whiteList(_ text: String, flag: String = "whiteList") throws -> [String] {
        let entries = CommaList.items(text)
        if let bad = entries.first(where: { IPNetwork($0) == nil }) {
            throw UsageError(
                "-\(flag): \"\(bad)\" is not an IP address or network, such as 10.1.2.3, "
                    + "10.0.0.0/8 or fd00::/8")
        }
        return entries
    }

    /// Parses `-peers`: `none`, a list of `host:port`, or an empty string if the flag is unset.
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
                try HostSetting.checkHost(of: master.http, flag)
                return master.http
            })
    }

    /// Validates a size in megabytes and converts it to bytes.
    static func megabytes(_ value: Int, _ flag: String) throws -> UInt64 {
        guard (1...8_000_000).contains(value) else {
            throw UsageError("-\(flag)=\(value) is not a number of megabytes, 1 to 8000000")
        }
        return UInt64(value) << 20
    }

    static func seconds(_ value: Int, _ flag: String, _ range: ClosedRange<Int>) throws -> Int {
        guard range.contains(value) else {
            throw UsageError(
                "-\(flag)=\(value) is not a number of seconds from \(range.lowerBound) to "
                    + "\(range.upperBound)")
        }
        return value
    }

    /// Throws unless a flag has either one value or one per directory.
    static func count(_ count: Int, _ flag: String, _ directories: Int) throws {
        guard count == 1 || count == directories else {
            throw UsageError(
                "-\(flag) has \(count) values for \(directories) directories: give one value, or "
                    + "one per directory"
            )
        }
    }

    /// Throws if two flags name the same non-zero port.
    static func distinct(_ ports: [(flag: String, port: Int)]) throws {
        for (index, one) in ports.enumerated() where one.port != 0 {
            if let other = ports[..<index].first(where: { $0.port == one.port }) {
                throw UsageError(
                    "-\(other.flag) and -\(one.flag) use the same port: \(one.port)")
            }
        }
    }
}
