import Model
import PeerCalls
import ReplicaControl
import WireMessages

/// Remembers the volume list that a stream sent last, so that only its changes need decoding.
///
/// SeaweedFS's servers send every volume every five seconds. For a million replicas, decoding and
/// comparing them would take more than a core. Entries are recognized by a randomly keyed hash.
struct RepeatedList {
    /// A heartbeat's bytes, without the entries that the list has.
    struct Excerpt {
        let bytes: [UInt8]
        /// The hashes of all entries, in the order of the heartbeat.
        fileprivate let all: [Int]
        /// The hashes of the entries that ``bytes`` still has.
        fileprivate let kept: [Int]

        var isWhole: Bool { kept.count == all.count }
    }

    private static let volumesField = 9

    private var volumes: [Int: VolumeID] = [:]
    /// The wrapping sum of the hashes, which tells a repeated entry from the one that it displaces.
    private var sum = 0

    /// Returns `nil` if the message is malformed or too long, which its decoding then reports.
    func excerpt(of message: [UInt8]) -> Excerpt? {
        var all = [Int]()
        var kept = [Int]()
        let bytes = try? WireReader.removing(field: Self.volumesField, from: message) { entry in
            guard all.count <= Topology.serverVolumeLimit else { return true }
            var hasher = Hasher()
            unsafe entry.withUnsafeBytes { unsafe hasher.combine(bytes: $0) }
            let hash = hasher.finalize()
            all.append(hash)
            guard volumes[hash] == nil else { return true }
            kept.append(hash)
            return false
        }
        guard let bytes, all.count <= Topology.serverVolumeLimit else { return nil }
        return Excerpt(bytes: bytes, all: all, kept: kept)
    }

    /// Takes a decoded excerpt, and returns whether its heartbeat has exactly the known volumes.
    ///
    /// If not, the caller must decode the whole heartbeat, and ``remember(_:_:)`` that.
    mutating func update(_ excerpt: Excerpt, _ message: MasterPb_Heartbeat) -> Bool {
        guard excerpt.all.count == volumes.count, Self.isPlain(message) else { return false }
        let changed = message.volumes.map(\.id)
        let ids = Set(changed)
        for (hash, _) in ids.isEmpty ? [:] : volumes.filter({ ids.contains($0.value) }) {
            volumes[hash] = nil
            sum &-= hash
        }
        add(excerpt.kept, changed)
        return excerpt.all.count == volumes.count && excerpt.all.reduce(0, &+) == sum
    }

    /// Starts over with a heartbeat that was decoded in full.
    mutating func remember(_ excerpt: Excerpt?, _ message: MasterPb_Heartbeat) {
        // SeaweedFS reports its shards in messages of their own, which leave the volumes alone.
        if message.volumes.isEmpty, Self.isPlain(message) { return }
        self = RepeatedList()
        guard let excerpt, Self.isPlain(message) else { return }
        let ids = message.volumes.map(\.id)
        if Set(ids).count == excerpt.all.count { add(excerpt.all, ids) }
    }

    private mutating func add(_ hashes: [Int], _ ids: [VolumeID]) {
        volumes.reserveCapacity(hashes.count)
        for (hash, id) in zip(hashes, ids) {
            volumes[hash] = id
            sum &+= hash
        }
    }

    /// Returns whether a heartbeat has nothing that means more beside a full list than in a delta.
    private static func isPlain(_ message: MasterPb_Heartbeat) -> Bool {
        message.level == .basic && !message.isStopping && !message.hasNoVolumes_p
            && !message.hasReplicaDigest && message.absences.isEmpty
            && message.openingVolumes.isEmpty
            && message.shardStatuses.isEmpty && message.newVolumes.isEmpty
            && message.changedVolumes.isEmpty && message.deletedVolumes.isEmpty
    }
}
