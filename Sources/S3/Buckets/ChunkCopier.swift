import BucketMessages

/// Stores an object's bytes under new ids, which are out of reach of any delete of the old ones.
struct ChunkCopier {
    let bucket: BucketHandle
    private let loose = LooseChunks()

    init(_ bucket: BucketHandle) { self.bucket = bucket }

    /// Returns the new extents, which the caller has to install or abandon.
    ///
    /// `saved` supplies the bytes in place of the cluster, and `beforePart` can end the copy by throwing.
    func copy(
        _ old: NameRecord, from saved: SavedChunks?, beforePart: () async throws -> Void = {}
    ) async throws -> [Extent] {
        // The copy goes part by part, so that a get by part number still finds the same bytes.
        let parts = Dictionary(grouping: old.extents, by: \.part).sorted { $0.key < $1.key }
        var copied: [Extent] = []
        var start: UInt64 = 0
        for (part, extents) in parts {
            let range = start..<extents.reduce(start) { $0 + UInt64($1.size) }
            start = range.upperBound
            var writer = ChunkWriter(bucket, loose: loose)
            do {
                try await beforePart()
                let reader = try await ObjectReader(range, of: old, in: bucket, from: saved)
                for var extent in try await writer.write(reader, as: .part).extents {
                    extent.part = part
                    copied.append(extent)
                }
            } catch {
                writer.abandon(after: error)
                free(copied)
                throw error
            }
        }
        assert(
            copied.reduce(0) { $0 + UInt64($1.size) } == old.storedSize,
            "a copy has all the object's bytes")
        return copied
    }

    /// Deletes copied chunks that no record has got.
    func free(_ extents: [Extent]) { bucket.free(extents, of: loose) }

    /// Deletes copied chunks, unless their record may have been installed.
    func abandon(_ extents: [Extent], after error: any Error) {
        bucket.abandon(extents, of: loose, after: error)
    }
}
