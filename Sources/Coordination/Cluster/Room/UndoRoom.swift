import Model

/// Estimates how many bytes of new files fit before a disk fills so far that its deletes may soon become final.
package struct UndoRoom {
    /// The bytes that fit at all.
    package let usable: UInt64
    /// The bytes after which a disk lacks room, or 0 if that is so already.
    package let beforeShortage: UInt64

    /// Counts the files once, although each is stored on `copies` servers.
    package init(copies: Int, diskType: String, _ map: some ClusterMap) {
        let servers = map.connectedServers.map { DiskFill.all(on: $0, diskType: diskType, map) }
        func fit(_ room: (DiskFill) -> Double) -> UInt64 {
            let rooms = servers.map { $0.reduce(0) { $0 + max(0, room($1)) } }.sorted(by: >)
            // A server takes at most one copy of each file, so the largest ones cannot use all their room.
            let shares = (0..<max(1, min(copies, rooms.count))).map { large in
                rooms.dropFirst(large).reduce(0, +)
                    / Double(max(1, min(copies, rooms.count)) - large)
            }
            return UInt64(shares.min() ?? 0)
        }
        usable = fit { $0.usable }
        beforeShortage = fit { $0.bytesBeforeShortage }
    }
}
