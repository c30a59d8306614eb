import Bytes
package import Model

extension IndexInspector {
    /// One line of a listing.
    package struct Row: Sendable, Equatable {
        package enum State: String, Sendable, CaseIterable {
            case live, deleted
            /// The index entry has a wrong checksum, or does not match the record's header.
            case damaged
        }

        package let key: NeedleKey
        /// The file's cookie, or `nil` if the record's header is unreadable or does not match the
        /// index.
        package let cookie: UInt32?
        /// Offset and size field of the record; `nil` when the entry is damaged.
        package let offset: UInt64?, size: UInt32?
        package let state: State
        package let isAboveWatermark: Bool
    }

    /// The limits for fetching several record headers with one disk read.
    ///
    /// `readGap` is the maximum distance between neighbouring headers, and `readSpan` is the
    /// maximum distance between the first and the last.
    private static let readGap: UInt64 = 16 << 10
    private static let readSpan: UInt64 = 256 << 10

    /// Passes the files in `keys` to `body`, in batches and in ascending key order.
    ///
    /// The listing stops when `body` returns `false`. Only the header of each record is read, to
    /// obtain the cookie.
    ///
    /// - Returns: The problems found.
    package func list(
        keys: ClosedRange<NeedleKey>, _ body: ([Row]) -> Bool
    ) throws(NeedleError) -> Verification {
        var mismatches = Verification()
        var found = try walk(keys: keys) { batch throws(NeedleError) in
            let rows = zip(batch, try headers(of: batch)).map { item, header in
                let entry = item.entry
                let isRight = header?.id == item.key && header?.size == entry?.size
                if let entry, !isRight {
                    mismatches.add(
                        "the index has needle \(hex(item.key)) of size \(entry.size) at offset "
                            + "\(entry.offset), the data file has "
                            + (header.map { "needle \(hex($0.id)) of size \($0.size)" } ?? "nothing")
                    )
                }
                return Row(
                    key: item.key, cookie: isRight ? header?.cookie : nil, offset: entry?.offset,
                    size: entry?.size,
                    state: entry?.isDeleted == true ? .deleted : isRight ? .live : .damaged,
                    isAboveWatermark: item.isAboveWatermark)
            }
            return body(rows)
        }.findings
        for problem in mismatches.problems { found.add(problem) }
        found.problemCount += mismatches.problemCount - mismatches.problems.count
        return found
    }

    /// The record header of each item, read in file order.
    private func headers(of batch: [Item]) throws(NeedleError) -> [RecordHeader?] {
        var headers = [RecordHeader?](repeating: nil, count: batch.count)
        var places: [(offset: UInt64, index: Int)] = []
        for (index, item) in batch.enumerated() {
            guard let entry = item.entry else { continue }
            headers[index] = data.baseRow(item.key, entry)?.header
            if !data.isInBase(entry) { places.append((entry.offset, index)) }
        }
        places.sort { $0.offset < $1.offset }
        var buffer = ByteBuffer()
        var first = 0
        while first < places.count {
            let start = places[first].offset
            var last = first
            while last + 1 < places.count, places[last + 1].offset - start <= Self.readSpan,
                places[last + 1].offset - places[last].offset <= Self.readGap
            {
                last += 1
            }
            buffer.clear()
            let count = Int(places[last].offset - start) + RecordHeader.length
            try readAppending(&buffer, data.file, at: start, count: count)
            for (offset, index) in places[first...last] {
                headers[index] = RecordHeader(buffer, at: buffer.readerIndex + Int(offset - start))
            }
            first = last + 1
        }
        return headers
    }
}
