import Model
import Needles
import ReplicaControl
import Shards
import Synchronization
import Volume

/// Produces the `/status` response in pieces, so that its memory does not grow with the volumes.
///
/// The document is not a snapshot, but each list has every volume that stays open exactly once.
struct StatusDocument: Sendable {
    /// The size at which a piece ends after the current entry.
    static let pieceBytes = 64 << 10

    /// The parts of the document; each one after the shards is a pass over the open volumes.
    private enum Part { case head, shards, losses, scrubs, volumes, end }

    private let service: VolumeService
    private var json: JSONWriter
    private var part = Part.head
    /// The last volume that the current part has visited.
    private var last: VolumeID?
    /// The shards that are still to be written.
    private var shards: ShardTable.Iterator
    private let hasShards: Bool
    /// Whether the array of damaged volumes has been opened, which happens at the first of them.
    private var hasLosses = false
    /// The highest scrub age among the volumes visited so far.
    private var scrubAge: UInt64 = 0

    init(_ service: VolumeService, pretty: Bool) {
        self.service = service
        json = JSONWriter(pretty: pretty)
        let table = service.shards.host.shards
        shards = table.makeIterator()
        hasShards = table.count > 0
    }

    var isComplete: Bool { part == .end }

    /// Returns the next piece, which never ends inside a string.
    mutating func nextPiece(bytes: Int = StatusDocument.pieceBytes) -> [UInt8] {
        while !isComplete, json.bytes.count < bytes {
            if part == .shards, let shard = shards.next() {
                StatusJSON.write(shard, to: &json)
            } else if part != .head, part != .shards,
                let volume = service.store.volumes(after: last, limit: 1).first
            {
                last = volume.id
                write(volume)
            } else {
                last = nil
                finishPart()
            }
        }
        defer { json.discardBytes() }
        return json.bytes
    }

    /// Writes what the current part says about one volume.
    private mutating func write(_ volume: Volume) {
        switch part {
        case .losses:
            scrubAge = max(scrubAge, volume.scrubStatus.age)
            guard volume.lostBytes > 0 else { return }
            if !hasLosses { beginArray("DamagedVolumes") }
            hasLosses = true
            StatusJSON.write(lossOf: volume, to: &json)
        case .scrubs: StatusJSON.write(scrubOf: volume, to: &json)
        case .volumes: json.value(volume.info)
        case .head, .shards, .end: break
        }
    }

    /// Closes the current part, and opens the next one.
    private mutating func finishPart() {
        switch part {
        case .head:
            writeHead(of: service.store)
            let unconverted = service.unconverted.host.entries.reduce(0) { $0 + $1.sizes.count }
            if unconverted > 0 { json.field("SeaweedFSShardCount", unconverted) }
            if hasShards { beginArray("Shards") }
            part = .shards
        case .shards:
            if hasShards { json.end(.array) }
            part = .losses
        case .losses:
            if hasLosses { json.end(.array) }
            let bytesRead: UInt64 = service.scrubbedBytes
            json.key("Scrub")
            json.begin(.object)
            json.field("PeriodSeconds", service.configuration.scrubPeriodSeconds)
            json.field("AgeSeconds", scrubAge)
            json.field("BytesRead", bytesRead)
            beginArray("Volumes")
            part = .scrubs
        case .scrubs:
            json.end(.array)
            json.end(.object)
            json.field("Version", service.configuration.version)
            beginArray("Volumes")
            part = .volumes
        case .volumes:
            json.end(.array)
            json.end(.object)
            part = .end
        case .end: break
        }
    }

    private mutating func writeHead(of store: VolumeStore) {
        json.begin(.object)
        json.array("DiskStatuses") { json in
            for directory in store.directoryStatuses { StatusJSON.write(directory, to: &json) }
        }
        let opening = store.openingVolumes
        if !opening.isEmpty {
            json.array("OpeningVolumes") { json in
                for id in opening { json.value(UInt64(id)) }
            }
        }
        let unserved = store.unservedVolumes
        if !unserved.isEmpty {
            json.array("UnservedVolumes") { json in
                for volume in unserved { StatusJSON.write(volume, to: &json) }
            }
        }
    }

    private mutating func beginArray(_ name: String) {
        json.key(name)
        json.begin(.array)
    }
}
