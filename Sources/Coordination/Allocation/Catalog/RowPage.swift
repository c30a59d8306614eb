import Model
import WireMessages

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

    /// Returns the position of the first row whose key is at least `key`.
    func position(from key: UInt64) -> Int { keys.position(from: key) }

    /// Returns the position of the row with this key, or `nil` if there is no such row.
    func position(of key: UInt64) -> Int? {
        // A volume page usually holds 256 consecutive ids, so try the key's low byte as the
        // position first. A binary search costs a cache miss per step.
        let guess = Int(truncatingIfNeeded: key & 0xFF)
        if guess < keys.count, keys[guess] == key { return guess }
        let position = position(from: key)
        return position < keys.count && keys[position] == key ? position : nil
    }

    /// Decodes one row of a page of volumes.
    func volume(at position: Int) -> VolumeRow {
        // The row's message follows one byte with the field's number, and a varint with its length.
        var first = start(position) + 1
        while bytes[first] >= 0x80 { first += 1 }
        do throws(MasterCodingError) {
            return try VolumeRow(
                Stored_Volume(stored: Array(bytes[first + 1..<start(position + 1)])))
        } catch {
            preconditionFailure("the catalog holds a row that it cannot decode: \(error)")
        }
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
