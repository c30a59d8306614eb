import BucketMessages
import Model

/// The chunks of some records that the cluster lacks.
///
/// Only indexes are asked, so a chunk that is not listed here can still turn out to be damaged.
struct AbsentChunks {
    enum Kind {
        /// The chunk is deleted, was never stored, or is known to be damaged.
        case missing
        /// No replica has the chunk any more, not even as a deleted file.
        case dropped
    }

    private static let keysPerRequest = 1 << 14

    /// The absent keys of each volume that still exists.
    private var absent: [VolumeID: Set<NeedleKey>] = [:]

    init(_ kind: Kind, of records: some Sequence<NameRecord>, in bucket: BucketHandle) async throws
    {
        var wanted: [VolumeID: [NeedleKey]] = [:]
        for extent in records.flatMap(\.ownedChunks) {
            wanted[extent.first.volume, default: []] += extent.keys
        }
        guard !wanted.isEmpty else { return }
        for volume in try await bucket.dataVolumes().intersection(wanted.keys).sorted() {
            let keys = (wanted[volume] ?? []).sorted()
            switch kind {
            case .missing:
                for batch in keys.batches(of: Self.keysPerRequest) {
                    let reply = try await bucket.call(.findMissing(Array(batch)), data: volume)
                    absent[volume, default: []].formUnion(reply.keys)
                }
            case .dropped:
                absent[volume] = Set(try await Self.dropped(keys, in: volume, of: bucket))
            }
        }
    }

    private static func dropped(_ keys: [NeedleKey], in volume: VolumeID, of bucket: BucketHandle)
        async throws -> [NeedleKey]
    {
        let request = LeaderRequest(.locate, volume: volume)
        let servers = try await bucket.environment.askPatiently(request).servers
        var keys = servers.isEmpty ? [] : keys
        // A member that was away lacks the chunks that came and went meanwhile.
        for server in servers {
            var lacking: [NeedleKey] = []
            for batch in keys.batches(of: keysPerRequest) {
                // A server that does not answer may have them all.
                let reply = try? await bucket.send(
                    .findDropped(Array(batch)), in: volume, to: server, hasOthers: true)
                lacking += reply?.keys ?? []
            }
            keys = lacking
        }
        return keys
    }

    func affect(_ record: NameRecord) -> Bool {
        record.ownedChunks.contains { extent in
            // Only the volumes in the catalog were asked, so any other one is gone.
            guard let keys = absent[extent.first.volume] else { return true }
            return !keys.isEmpty && extent.keys.contains(where: keys.contains)
        }
    }
}
