/// The last known contents of a data directory.
///
/// The record is stored outside the directory, so that a lost disk can be distinguished from a
/// first start.
package struct DirectoryRecord: Sendable, Equatable {
    /// A volume of the directory.
    package struct Volume: Sendable, Equatable {
        package var id: VolumeID
        package var collection: String
        /// The configured number of replicas.
        package var replicas: Int
        /// The TTL, or 0 for none.
        package var ttlSeconds: UInt64

        package init(id: VolumeID, collection: String, replicas: Int = 1, ttlSeconds: UInt64 = 0) {
            self.id = id
            self.collection = collection
            self.replicas = replicas
            self.ttlSeconds = ttlSeconds
        }

        package init(_ info: VolumeInfo) {
            self.init(
                id: info.id, collection: info.collection, replicas: info.replication.copies,
                ttlSeconds: info.ttl.isNone ? 0 : info.ttl.seconds)
        }
    }

    /// The name of the file that lists a directory's missing volumes.
    package static let missingListName = "missing-volumes"
    /// The maximum size of the stored form: 64 bytes for each volume that a cluster may have.
    package static let textLimit = 128 << 20

    /// The content of the directory's `vol_dir.uuid`.
    package var id: String
    /// The Unix time at which the record was made; the newest record of a path wins.
    package var time: UInt64
    package var path: String
    /// The address of the volume server, left empty when that server stores this value itself.
    package var server = ""
    /// The directories that were at this path earlier, and whose loss was already reported.
    ///
    /// Each element is the earlier directory's ``id`` and ``time``, written as `id@time`.
    package var replaced: [String] = []
    /// The directory's volumes, sorted by id.
    package var volumes: [Volume]

    package init(id: String, time: UInt64, path: String, volumes: [Volume]) {
        self.id = id
        self.time = time
        self.path = path
        self.volumes = volumes
    }

    /// The stored form: a `directory` line for each record, followed by its `volume` lines.
    package static func text(_ records: [DirectoryRecord]) -> [UInt8] {
        var text = ""
        for record in records {
            let fields =
                [record.id, "\(record.time)", record.path, record.server] + record.replaced
            text += "directory \(fields.map(escaped).joined(separator: " "))\n"
            for volume in record.volumes {
                text += "volume \(volume.id) \(volume.replicas) \(volume.ttlSeconds) "
                text += escaped(volume.collection) + "\n"
            }
        }
        return Array(text.utf8)
    }

    /// Parses the output of ``text(_:)``, skipping lines that are malformed or of an unknown kind.
    package static func parse(_ text: [UInt8]) -> [DirectoryRecord] {
        var records: [DirectoryRecord] = []
        for line in text.split(separator: UInt8(ascii: "\n")) {
            let fields = line.split(separator: UInt8(ascii: " ")).map(unescaped)
            guard fields.count >= 5 else { continue }
            if fields[0] == "directory", let time = UInt64(fields[2]), time < 1 << 62 {
                var record = DirectoryRecord(
                    id: fields[1], time: time, path: fields[3], volumes: [])
                record.server = fields[4]
                record.replaced = Array(fields[5...])
                records.append(record)
            } else if fields[0] == "volume", !records.isEmpty, let id = VolumeID(fields[1]),
                let replicas = Int(fields[2]), let ttl = UInt64(fields[3]), ttl < 1 << 62
            {
                records[records.count - 1].volumes.append(
                    Volume(id: id, collection: fields[4], replicas: replicas, ttlSeconds: ttl))
            }
        }
        return records
    }

    /// Percent-encodes all but printable ASCII; an empty text is a lone `%`.
    private static func escaped(_ text: String) -> String {
        guard !text.isEmpty else { return "%" }
        return PercentEncoding.encode(text.utf8, uppercase: false) { byte in
            (0x21...0x7e).contains(byte) && byte != UInt8(ascii: "%")
        }
    }

    private static func unescaped(_ field: ArraySlice<UInt8>) -> String {
        guard field != [UInt8(ascii: "%")] else { return "" }
        return String(decoding: PercentEncoding.decode(field.span), as: UTF8.self)
    }
}
