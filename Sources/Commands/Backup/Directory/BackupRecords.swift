import ClusterClient
import FoundationEssentials
import Model
import Platform
import ReplicaControl

/// A numbered backup, created by one run of `weed backup`.
///
/// The types in this file are stored as JSON files; see `docs/internals/format.md`.
package struct Generation: Codable, Sendable {
    package var number: Int
    /// When the run started and finished, in Unix seconds.
    ///
    /// `finished` is `nil` if the run is in progress or was interrupted.
    package var started: UInt64
    package var finished: UInt64?
    /// The cluster's id; empty if the master reported none.
    var cluster: String
    /// The largest number of generations kept for any volume.
    ///
    /// ``Retention`` has the number for each volume.
    var keeps: Int
    /// The largest ids that the cluster may have issued.
    var ids: IssuedIDs
    /// The volumes that the run set out to back up, as file names without an extension.
    var volumes: [String]
    /// The user's selection of volumes, or `nil` if the generation does not record it.
    package var scope: VolumeScope?
    /// The volumes without a complete backup.
    ///
    /// It is `nil` until the run ends, and in a generation that has no ``scope``.
    var failed: [VolumeID]?
    /// A message about volumes or files that the run could not list, and so may have missed.
    package var gap: String?

    /// Whether the run finished with a complete backup of every volume in its scope.
    package var isComplete: Bool { finished != nil && failed == [] && gap == nil }

    /// Why a finished run is not complete, or `nil` if it is.
    package var shortfall: String? {
        guard !isComplete else { return nil }
        guard let failed, !failed.isEmpty else { return gap ?? "it was not finished" }
        return "\(Quantity.count(failed.count, "volume")) not backed up whole: \(failed.ranges)"
    }

    var names: [VolumeName] { volumes.compactMap { VolumeName(baseName: $0) } }
}

/// The largest volume id and file key that a cluster may have issued, as returned by `/vol/ids`.
package struct IssuedIDs: Codable, Sendable {
    var maxVolumeId: VolumeID = 0
    var maxFileKey: NeedleKey = 0

    mutating func include(_ other: IssuedIDs) {
        maxVolumeId = max(maxVolumeId, other.maxVolumeId)
        maxFileKey = max(maxFileKey, other.maxFileKey)
    }
}

/// One generation of one volume.
struct VolumeBackup: Codable, Sendable {
    /// A prefix of an append-only data file, which several generations may share.
    struct Content: Codable, Sendable {
        var file: String
        var length: UInt64
        /// CRC-32C of the prefix.
        var checksum: UInt32
        var source: SourcePosition
        /// Ids of the files that no replica had intact.
        var damaged: [String] = []
        /// The size of the source's gaps: damaged regions whose content is unknown.
        var gapBytes: UInt64 = 0
        /// The base that the volume had in the cluster, if the backup records one.
        var base: BaseKind?

        var isWhole: Bool { damaged.isEmpty && gapBytes == 0 }

        /// Returns whether this content has damage that `earlier` does not have.
        func hasLost(since earlier: Content) -> Bool {
            gapBytes > earlier.gapBytes || !Set(damaged).isSubset(of: earlier.damaged)
        }

        /// A description of the missing data, or `nil` if the content is complete.
        var loss: String? {
            var parts: [String] = []
            if !damaged.isEmpty {
                parts.append(
                    "no replica had these files intact: \(damaged.listed(100, separator: " "))")
            }
            if gapBytes > 0 {
                parts.append(
                    "the volume had lost \(Quantity.size(gapBytes)) of unknown content, so files "
                        + "may be missing or outdated")
            }
            return parts.isEmpty ? nil : parts.joined(separator: "; ")
        }
    }

    var volume: VolumeID
    var collection, replication, ttl, diskType: String
    /// Whether the settings above are those that the volume had in the cluster.
    ///
    /// A backup without this field may instead have the values of `-ttl` and `-replication` that
    /// `weed backup` was given.
    var hasOwnSettings: Bool?
    var generation: Int
    /// The volume's first and previous generations, used to detect pruned generations.
    var first: Int
    var previous: Int?
    /// The backed-up data, or `nil` if the volume had been deleted from the cluster.
    var content: Content?

    var name: VolumeName { VolumeName(collection: collection, id: volume) }

    var info: VolumeInfo {
        VolumeInfo(
            id: volume, collection: collection,
            replication: (try? ReplicaPlacement(parsing: replication)) ?? .single,
            ttl: (try? TimeToLive(parsing: ttl)) ?? .none, diskType: diskType)
    }
}

/// The offset in a replica's data file at which a backup ended, and the next one can continue.
///
/// The offset is valid only in the same data file, which `anchor` identifies. The anchor is the end
/// of the last needle, including its checksum and its append time in nanoseconds.
struct SourcePosition: Codable, Sendable, Equatable {
    static let anchorBytes = 32

    var node: String
    /// The gRPC port of `node`, if the backup records it.
    var grpcPort: Int?
    /// The volume's epoch in the catalog, which changes when a replica is replaced or reconciled.
    var epoch: UInt64?
    /// The identity of the data file on `node`, if the server reported one.
    var fileID: String?
    var revision: UInt32
    var length: UInt64
    /// The last bytes of the data file before the offset `length`, at most ``anchorBytes``.
    var anchor: Data
    /// The id of the objects with which the data file begins, if the volume is tiered.
    var objects: String?

    var address: PeerAddress? { PeerAddress(advertised: node, grpcPort: grpcPort) }
}

/// Reads and writes JSON files with a format version and a checksum.
///
/// The checksum matters because these files store the lengths of the backed-up data files, and a
/// corrupt length would cause good data to be truncated.
enum RecordFile {
    private struct Versioned: Decodable { var format: Int }

    private static let version = 1
    private static let sizeLimit = 256 << 20

    private static func head(_ body: [UInt8]) -> [UInt8] {
        let digits = String(unsafe CRC32C.checksum(body.span.bytes), radix: 16)
        let padded = String(repeating: "0", count: 8 - digits.count) + digits
        return Array(#"{"format":\#(version),"crc32c":"\#(padded)","record":"#.utf8)
    }

    static func write(
        _ record: some Encodable, to name: String, in folder: String, on disk: any Disk
    ) throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        let body = Array(try encoder.encode(record))
        try disk.replaceFile(
            "\(folder)/\(name)", in: folder, with: head(body) + body + "}\n".utf8)
    }

    static func read<Record: Decodable>(_ type: Record.Type, at path: String, on disk: any Disk)
        throws -> Record
    {
        let bytes = try disk.readFile(path, limit: sizeLimit)
        let body = Array(bytes.dropFirst(head([]).count).dropLast(2))
        if bytes.starts(with: head(body)),
            let record = try? JSONDecoder().decode(type, from: Data(body))
        {
            return record
        }
        if let found = try? JSONDecoder().decode(Versioned.self, from: Data(bytes)).format,
            found > version
        {
            throw ClientFailure.state(
                "\(path) has format \(found), and this release reads format \(version): upgrade weed"
            )
        }
        throw ClientFailure("\(path) is damaged: it does not match its checksum")
    }

    /// The numbers of the files `<number>.json` in a folder, ascending; none if there is no folder.
    static func numbers(in folder: String, on disk: any Disk) throws -> [Int] {
        numbers(among: try disk.listIfPresent(folder))
    }

    static func numbers(among files: [String]) -> [Int] {
        files.compactMap { name in
            name.hasSuffix(".json") ? Int(name.dropLast(5)) : nil
        }.sorted()
    }
}
