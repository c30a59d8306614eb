import Bytes
import Model

/// The bytes of the neighbouring small records that a scan visits next.
struct RecordPage: Sendable {
    /// The largest page, which stays in the processor's cache until its records are decoded.
    private static let maximumBytes: UInt64 = 256 << 10

    private var bytes = ByteBuffer()
    private var start: UInt64 = 0
    /// The file that ``bytes`` came from; `nil` if each record has to be read by itself.
    private var data: DataFile?
    private var remaining = 0

    var isExhausted: Bool { remaining == 0 }

    /// Reads the first run of `entries`, on a reader thread unless it is cached.
    mutating func read(
        _ entries: ArraySlice<KeyedEntry>, in file: DataFile, of volume: Volume,
        isolation: isolated (any Actor)?
    ) async {
        let (count, range) = RecordRuns.firstRun(of: entries, in: file, limit: Self.maximumBytes)
        remaining = count
        start = range.lowerBound
        data = nil
        guard count > 1 else { return }
        bytes.clear()
        if (try? readAppendingCached(&bytes, file.file, at: start, count: range.count)) != true {
            // A failure may concern only a neighbour, so each record's own read decides.
            let read = try? await volume.offloaded { () throws(NeedleError) in
                try readBuffer(file.file, at: range.lowerBound, count: range.count)
            }
            guard let read else { return }
            bytes = read
        }
        data = file
    }

    /// Decodes the next of the entries that were passed to ``read(_:in:of:isolation:)``.
    mutating func decode(_ file: KeyedEntry, with loader: ValueLoader) -> ValueLoader.Outcome {
        remaining -= 1
        guard let data,
            let record = bytes.getSlice(
                at: Int(file.entry.offset - start), length: Int(data.length(size: file.entry.size)))
        else { return .undecided }
        if isExhausted { self.data = nil }
        return loader.decode(record, file, in: data)
    }
}
