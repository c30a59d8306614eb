import Model
import ReplicaControl

/// A directory's `shards.locations` file, by which a restarted server finds shards without a leader.
///
/// The format is in `docs/internals/format.md`. An outdated or damaged line cannot cause a wrong
/// read, because each page of a shard proves where it belongs.
struct SavedLocations: Equatable {
    static let fileName = "shards.locations"
    static let sizeLimit = 256 << 20

    /// The locations of each encoding, by the id of its first shard.
    var entries: [ShardID: [ShardLocation]] = [:]

    init() {}

    /// Parses ``bytes``, and skips invalid lines and locations.
    init(parsing bytes: [UInt8]) {
        for line in bytes.split(separator: UInt8(ascii: "\n")) {
            let fields = String(decoding: line, as: UTF8.self).split(separator: " ")
            guard fields.count > 2, let volume = VolumeID(fields[0]),
                let encoding = EncodingID(fields[1], radix: 16)
            else { continue }
            entries[ShardID(volume: volume, encoding: encoding, number: 0)] =
                fields.dropFirst(2).compactMap(Self.location)
        }
    }

    private static func location(_ field: Substring) -> ShardLocation? {
        let parts = field.split(separator: "=", maxSplits: 1)
        guard parts.count == 2, let number = UInt8(parts[0]),
            let server = PeerAddress(advertised: String(parts[1]))
        else { return nil }
        return ShardLocation(number: Int(number), server: server)
    }

    var bytes: [UInt8] {
        let lines = entries.sorted { $0.key < $1.key }.map { id, locations in
            let places = locations.map { " \($0.number)=\($0.server.long)" }.joined()
            return "\(id.volume) \(String(id.encoding, radix: 16))\(places)\n"
        }
        return Array(lines.joined().utf8)
    }
}
