import BucketMessages
import Bytes
package import ClusterClient
import Model
import Needles

/// Saves the objects of a bucket as a tree of their names.
///
/// An object that cannot be read is reported, and does not stop the others.
package struct BucketExporter {
    /// The size up to which an object is read only once; a larger one is first read to verify it.
    private static let memoryLimit: UInt64 = 8 << 20

    private let source: any ObjectSupply
    private let objects: ObjectSelection
    private let filter: Exporter.Filter
    private let console: any Console
    private var taken = 0
    private var failures = 0

    package init(
        _ objects: ObjectSelection, from source: any ObjectSupply, filter: Exporter.Filter,
        console: any Console
    ) {
        self.objects = objects
        self.source = source
        self.filter = filter
        self.console = console
    }

    /// Passes the name, size and Unix second of each object to `body`, until that returns `false`.
    package mutating func list(_ body: ([UInt8], UInt64, UInt64) -> Bool) throws {
        try conclude(forEachObject { body($0.name, $0.contentSize, $0.modified / 1000) })
    }

    /// Saves all objects, and then throws if any is missing from the output.
    package mutating func save(to target: any ExportTarget) throws {
        var writer = ExportWriter(target)
        let meter = console.meter("export", total: nil)
        let gap = try forEachObject { [source, console] record in
            // Some clients mark a folder by an empty object, whose file would block the directory.
            guard record.contentSize > 0 || record.name.last != UInt8(ascii: "/") else {
                return true
            }
            let id = FileID(volume: 0, key: RecordKey.object(record.name), cookie: 0)
            let path = try writer.save(
                Self.content(of: record, in: source), as: record.name, id: id,
                modified: record.modified / 1000, marksChanges: true)
            if path.bytes != record.name {
                console.notice(
                    "\(ObjectSelection.quoted(record.name)) is saved as \(ObjectSelection.quoted(path.bytes))"
                )
            }
            meter.advance(record.contentSize)
            return true
        }
        meter.finish()
        let hasProblems = failures > 0 || gap != nil
        try writer.finish(hasProblems: hasProblems, lacksVolumes: hasProblems, console: console)
        try conclude(gap)
    }

    private mutating func forEachObject(_ body: (NameRecord) throws -> Bool) throws -> String? {
        let source = source
        var isFound = false
        let gap = try source.forEachObject { record in
            isFound = true
            guard record.modified / 1000 >= filter.newer else { return true }
            taken += 1
            do {
                guard try body(record) else { return false }
            } catch let error where !(error is ClientFailure) {
                failures += 1
                console.notice("\(ObjectSelection.quoted(record.name)) not exported: \(error)")
            }
            return taken != filter.limit
        }
        guard gap == nil, objects.isExact, !isFound else { return gap }
        return "bucket \(objects.bucket) has no object \(ObjectSelection.quoted(objects.prefix)): "
            + "-prefix selects by the beginning of a key"
    }

    private func conclude(_ gap: String?) throws {
        let problems = [failures > 0 ? "objects not exported: \(failures); see above" : nil, gap]
            .compactMap(\.self)
        guard problems.isEmpty else { throw ClientFailure(problems.joined(separator: "; ")) }
    }

    private static func content(of record: NameRecord, in source: any ObjectSupply) throws
        -> ExportContent
    {
        var bytes = ByteBuffer()
        var length: UInt64 = 0
        do {
            try source.read(record) { piece in
                length += UInt64(piece.readableBytes)
                if record.contentSize <= memoryLimit { bytes.writeImmutableBuffer(piece) }
            }
        } catch {
            throw SkippedFile(description: "\(error)")
        }
        guard length == record.contentSize else {
            throw SkippedFile(
                description: "its chunks have \(length) of \(record.contentSize) bytes")
        }
        guard length > memoryLimit else { return .stored(.bytes(bytes)) }
        return ExportContent(length: length, produce: { try source.read(record, $0) })
    }
}
