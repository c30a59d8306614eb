import Model

/// A page of encoded catalog rows, sorted by key (a volume id or directory id).
///
/// Raft snapshots store these same bytes, so taking one needs no encoding or copying.
struct RowPage: Sendable, Hashable {
    /// The maximum size of a page, which must fit into one network frame.
    static let byteLimit = 8 << 20

    private(set) var bytes: [UInt8] = []
    private(set) var keys: [UInt64] = []
    /// The byte offset of each row.
    private var starts: [UInt32] = []

    init() {}

    /// Creates a page from its encoded bytes; `readRow` consumes one row and returns its key.
    init(
        decoding bytes: [UInt8],
        readRow: (inout RowReader) throws(MasterCodingError) -> UInt64
    ) throws(MasterCodingError) {
        guard (1...RowPage.byteLimit).contains(bytes.count) else { throw .invalidRow(at: 0) }
        self.bytes = bytes
        var input = RowReader(bytes)
        while !input.isAtEnd {
            let start = input.position
            let key = try readRow(&input)
            if let last = keys.last, last >= key { throw .invalidRow(at: start) }
            keys.append(key)
            starts.append(UInt32(start))
        }
    }

    /// Returns the position of the first row whose key is at least `key`.
    func position(from key: UInt64) -> Int { keys.position(from: key) }

    /// Returns a copy with `change` applied to each volume row, dropping rows where it returns
    /// `false`.
    func rewritten(_ change: (inout VolumeRow) -> Bool) -> RowPage {
        var page = RowPage()
        var input = reader(at: 0)
        var out = RowWriter()
        while !input.isAtEnd, var row = try? input.volume() {
            guard change(&row) else { continue }
            page.keys.append(UInt64(row.id))
            page.starts.append(UInt32(out.bytes.count))
            out.put(row)
        }
        page.bytes = out.bytes
        return page
    }

    func reader(at position: Int) -> RowReader { RowReader(bytes, at: start(position)) }

    /// Returns a reader at the start of the row with this key, or `nil` if there is no such row.
    func reader(for key: UInt64) -> RowReader? {
        // A volume page usually holds 256 consecutive ids, so try the key's low byte as the
        // position first. A binary search costs a cache miss per step.
        let guess = Int(truncatingIfNeeded: key & 0xFF)
        if guess < keys.count, keys[guess] == key { return reader(at: guess) }
        let position = position(from: key)
        return position < keys.count && keys[position] == key ? reader(at: position) : nil
    }

    /// Stores a row, or removes it if `row` is `nil`.
    ///
    /// Returns the growth in bytes, or `nil` if that would exceed `room` or ``byteLimit``.
    mutating func set(_ row: [UInt8]?, for key: UInt64, room: Int) -> Int? {
        let position = position(from: key)
        let exists = position < keys.count && keys[position] == key
        let old = start(position)..<start(exists ? position + 1 : position)
        let growth = (row?.count ?? 0) - old.count
        guard growth <= min(room, RowPage.byteLimit - bytes.count) else { return nil }
        bytes.replaceSubrange(old, with: row ?? [])
        var next = exists ? position + 1 : position
        while growth != 0, next < starts.count {
            starts[next] = UInt32(Int(starts[next]) + growth)
            next += 1
        }
        if exists, row == nil {
            keys.remove(at: position)
            starts.remove(at: position)
        } else if !exists, row != nil {
            keys.insert(key, at: position)
            starts.insert(UInt32(old.lowerBound), at: position)
        }
        return growth
    }

    private func start(_ position: Int) -> Int {
        position < starts.count ? Int(starts[position]) : bytes.count
    }
}

extension [UInt64] {
    /// Returns the index of the first element that is at least `key`; the array must be sorted.
    func position(from key: UInt64) -> Int {
        partitionPoint { $0 >= key }
    }
}
