import Model

/// The volumes of one directory in the ``Inventory``, together with their lines in its file.
///
/// The text is edited in place, so that one more volume does not format all the others again.
struct InventoryList {
    private static let newline = UInt8(ascii: "\n")

    private(set) var volumes: [VolumeID: DirectoryRecord.Volume] = [:]
    /// One line for each volume, sorted by id.
    private(set) var text: [UInt8] = []

    init(_ volumes: [DirectoryRecord.Volume]) {
        for volume in volumes { _ = set(volume.id, to: volume) }
    }

    /// Adds, replaces or removes a volume, and returns whether that changed the list.
    mutating func set(_ id: VolumeID, to volume: DirectoryRecord.Volume?) -> Bool {
        guard exchange(&volumes[id], with: volume) != volume else { return false }
        let record = DirectoryRecord(id: "", time: 0, path: "", volumes: volume.map { [$0] } ?? [])
        // The first line of a record describes the directory.
        let line = DirectoryRecord.text([record]).drop { $0 != Self.newline }.dropFirst()
        text.replaceSubrange(range(of: id), with: line)
        return true
    }

    /// Returns the range of a volume's line, or the empty range at which that line belongs.
    private func range(of id: VolumeID) -> Range<Int> {
        var low = 0
        var high = text.count
        while low < high {
            var start = (low + high) / 2
            while start > low, text[start - 1] != Self.newline { start -= 1 }
            var end = start + "volume ".utf8.count
            var found = VolumeID(0)
            while text[end] != UInt8(ascii: " ") {
                found = found * 10 + VolumeID(text[end] - UInt8(ascii: "0"))
                end += 1
            }
            while text[end - 1] != Self.newline { end += 1 }
            if found == id { return start..<end }
            if found < id { low = end } else { high = start }
        }
        return low..<low
    }
}
