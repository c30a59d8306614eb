import BucketMessages
import Bytes
import Model
import Needles

/// The file that tells a bucket's data volume from an ordinary one; its initializers block.
///
/// A volume with ordinary files can come into a bucket's collection, as by a restore. The marker
/// then says where their keys end, so that no sweep takes them for unused chunks.
struct DataMarker: Sendable {
    private static let text = "S3 data\n"

    /// The lowest key that a sweep may delete.
    let firstKey: NeedleKey

    private init(firstKey: NeedleKey) { self.firstKey = firstKey }

    /// Reads a volume's marker, which is the text, followed by the first key unless that is 1.
    init?(in volume: Volume) throws {
        guard let needle = try volume.record(BucketName.markerKey) else { return nil }
        let bytes = try needle.bytes(at: 0, count: needle.length)
        firstKey = bytes.getInteger(at: bytes.readerIndex + Self.text.utf8.count) ?? 1
    }

    /// Returns the marker that a volume has or should get, or `nil` if its own is damaged.
    init?(for volume: Volume) throws {
        // The keys are read first, because chunks follow as soon as another request has stored a marker.
        let next = try volume.largestKey(below: .max) + 1
        do {
            self = try DataMarker(in: volume) ?? DataMarker(firstKey: next)
        } catch  where volume.isDamage(error, of: BucketName.markerKey) {
            return nil
        }
    }

    var bytes: ByteBuffer {
        var bytes = ByteBuffer(string: Self.text)
        if firstKey > 1 { bytes.writeInteger(firstKey) }
        return bytes
    }
}
