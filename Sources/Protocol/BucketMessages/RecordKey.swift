import Digests
package import Model

/// Says under which keys a names volume has its records; see `docs/internals/format.md`.
///
/// An upload comes just before its parts, and all parts come before all objects. A scan in key order
/// therefore misses no file that a completion passes from a part to an object meanwhile.
package enum RecordKey {
    /// The cookie of all records, each of which has its full name to tell colliding keys apart.
    package static let cookie: UInt32 = 0x7333_6e6d

    package static let descriptor = BucketName.markerKey
    /// The record that stops changes of objects while the bucket is being deleted.
    package static let seal: NeedleKey = (1 << 63) + 1
    /// The record that says when the bucket was last swept.
    package static let sweep: NeedleKey = (1 << 63) + 2
    /// The record whose headers are the documents that configure the bucket.
    package static let configuration: NeedleKey = (1 << 63) + 3

    package static let uploads: ClosedRange<NeedleKey> = ((1 << 63) + (1 << 14))...((3 << 62) - 1)
    /// The first keys of ``uploads``, where gateways note the chunks that a crash would leave unused.
    package static let notes: ClosedRange<NeedleKey> =
        uploads.lowerBound...((1 << 63) + (1 << 38) - 1)
    package static let objects: ClosedRange<NeedleKey> = (3 << 62)...NeedleKey.max
    package static let uploadsAndObjects = uploads.lowerBound...objects.upperBound

    private static let partMask: NeedleKey = (1 << 14) - 1

    package static func object(_ name: [UInt8]) -> NeedleKey {
        HashFunction.sha256.digest(name).prefix(8).reduce(0) { $0 << 8 | NeedleKey($1) } | 3 << 62
    }

    /// Returns the key of an upload; that of a part is larger by the part's number.
    package static func upload(_ id: UploadID) -> NeedleKey {
        1 << 63 | max(1, id.random >> 16) << 14
    }

    package static func upload(ofPart key: NeedleKey) -> NeedleKey { key & ~partMask }

    /// Returns whether a record of this kind belongs under a key.
    package static func admits(_ kind: NameRecord.Kind, at key: NeedleKey) -> Bool {
        switch kind {
        case .object: objects.contains(key)
        case .openUpload, .closedUpload: uploads.contains(key) && key & partMask == 0
        case .part: uploads.contains(key) && key & partMask != 0
        case .descriptor: key == descriptor
        case .seal: key == seal
        case .runningSweep, .finishedSweep: key == sweep
        case .configuration: key == configuration
        }
    }

    /// Returns whether a key is that of an object or upload, which listings show.
    package static func isListed(_ key: NeedleKey) -> Bool {
        objects.contains(key) || (uploads.contains(key) && key & partMask == 0)
    }
}
