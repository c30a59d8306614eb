import Bytes
import Model

/// The bytes of the neighbouring small records that a scan visits next.
struct RecordPage: Sendable {
    /// The largest page, which stays in the processor's cache until its records are decoded.
    private static let maximumBytes: UInt64 = 256 << 10

    /// Whether a record without neighbours is read too, which pays if its bytes are only lent.
    var takesLoneRecords = false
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
        var (count, range) = RecordRuns.firstRun(of: entries, in: file, limit: Self.maximumBytes)
        remaining = count
        data = nil
        if count == 1 {
            guard takesLoneRecords, let entry = entries.first?.entry, !file.isInBase(entry),
                entry.size <= ValueLoader.callerBytes
            else { return }
            range = entry.offset..<entry.offset + file.length(size: entry.size)
        }
        start = range.lowerBound
        let source = ValueSource(file, of: volume)
        if !source.read(range, into: &bytes, mayBlock: false) {
            // A failure may concern only a neighbour, so each record's own read decides.
            let read: ByteBuffer? = try? await volume.offloaded { [range] () throws(NeedleError) in
                var buffer = ByteBuffer()
                return source.read(range, into: &buffer, mayBlock: true) ? buffer : nil
            }
            guard let read else { return }
            bytes = read
        }
        data = file
    }

    /// Passes the next values to `body` and drops their entries, until one needs more than `reader`.
    mutating func lend(
        _ entries: inout ArraySlice<KeyedEntry>, verifiedBy reader: BareReader,
        to body: (NeedleKey, RawSpan) throws -> Void
    ) rethrows {
        guard let data, reader.applies(to: data) else { return }
        let buffer = bytes
        let page = buffer.readableBytesSpan
        var done = 0
        records: for file in entries.prefix(remaining) {
            let head = Int(file.entry.offset - start)
            let value = head + LargeRecord.headLength
            let end = head + Int(data.length(size: file.entry.size))
            switch reader.verify(
                file, nil, head: page.extracting(head..<value), rest: page.extracting(value..<end))
            {
            case .found(let length): try body(file.key, page.extracting(value..<value + length))
            case .absent: break
            case .unread, .undecided: break records
            }
            done += 1
        }
        entries.removeFirst(done)
        remaining -= done
        if isExhausted { self.data = nil }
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
