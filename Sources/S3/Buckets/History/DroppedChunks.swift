import BucketMessages
import Model

/// The chunks of some versions that no replica has any more, not even as deleted files.
///
/// Only indexes are asked, so a chunk that is not listed here can still turn out to be damaged.
struct DroppedChunks {
    private static let keysPerRequest = 1 << 14

    /// The dropped keys of each volume that still exists.
    private var dropped: [VolumeID: Set<NeedleKey>] = [:]

    init(of records: some Sequence<NameRecord>, in bucket: BucketHandle) async throws {
        var wanted: [VolumeID: [NeedleKey]] = [:]
        for record in records {
            for extent in record.extents { wanted[extent.first.volume, default: []] += extent.keys }
        }
        guard !wanted.isEmpty else { return }
        for volume in try await bucket.dataVolumes().intersection(wanted.keys).sorted() {
            var keys = wanted[volume] ?? []
            let request = LeaderRequest(.locate, volume: volume)
            let servers = try await bucket.environment.askPatiently(request).servers
            // A member that was away lacks the chunks that came and went meanwhile.
            for server in servers {
                var lacking: [NeedleKey] = []
                for batch in keys.batches(of: Self.keysPerRequest) {
                    // A server that does not answer may have them all.
                    let reply = try? await bucket.send(
                        .findDropped(Array(batch)), in: volume, to: server, hasOthers: true)
                    lacking += reply?.keys ?? []
                }
                keys = lacking
            }
            dropped[volume] = servers.isEmpty ? [] : Set(keys)
        }
    }

    func affect(_ record: NameRecord) -> Bool {
        record.extents.contains { extent in
            guard let keys = dropped[extent.first.volume] else { return true }
            return !keys.isEmpty && extent.keys.contains(where: keys.contains)
        }
    }
}
