import BucketMessages
import Bytes
import Model
import Needles

/// Reads the records of a bucket's names volume without a server; every call blocks.
struct SavedNames {
    /// The objects that were asked for.
    struct Selection {
        /// The keys of their records, in the order of their data, so that few volumes are open at a time.
        var keys: [NeedleKey] = []
        /// The number of records that cannot be read, any of which may have been wanted.
        var damaged = 0
    }

    private let volume: any SavedVolume

    init(_ volume: any SavedVolume) { self.volume = volume }

    func record(_ key: NeedleKey) throws -> NameRecord {
        try NameRecord(decoding: volume.lastVersion(of: key)?.wholeBody() ?? ByteBuffer())
    }

    /// Returns the documents that configure the bucket.
    func settings() throws -> [ObjectHeader] {
        try volume.isLive(RecordKey.configuration) ? record(RecordKey.configuration).properties : []
    }

    func objects(where isWanted: (NameRecord) -> Bool) throws -> Selection {
        var places: [(volume: VolumeID, chunk: NeedleKey, key: NeedleKey)] = []
        var damaged = 0
        try volume.forEachKey { key in
            guard RecordKey.objects.contains(key) else { return }
            guard let record = try? record(key) else { return damaged += 1 }
            guard isWanted(record) else { return }
            let first = record.extents.first?.first
            places.append((first?.volume ?? 0, first?.key ?? 0, key))
        }
        places.sort { $0 < $1 }
        return Selection(keys: places.map(\.key), damaged: damaged)
    }
}

extension StoredNeedle {
    func wholeBody() throws -> ByteBuffer {
        var bytes = ByteBuffer()
        try ExportContent.stored(body).produce { bytes.writeImmutableBuffer($0) }
        return bytes
    }
}
