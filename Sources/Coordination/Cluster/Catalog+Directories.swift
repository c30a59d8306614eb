package import Allocation
import Model

extension Catalog {
    /// The number of servers that the directories belong to, or 4 if there are more.
    ///
    /// Leases need no higher count, and each change of it is sent to every server.
    package var serverCount: Int {
        var urls = Set<String>()
        for directory in directories.values {
            urls.insert(directory.url)
            if urls.count == 4 { break }
        }
        return urls.count
    }

    /// Returns the rows of the directories that are not connected.
    func directories(besides connected: [DirectoryRow]) -> [DirectoryRow] {
        let ids = Set(connected.map(\.id))
        return directories.values.filter { !ids.contains($0.id) }
    }

    /// Returns the changes that bring the rows of directories up to date with the connected ones.
    func directoryChanges(_ connected: [DirectoryRow], _ conditions: Conditions) -> [CatalogChange]
    {
        var rows = connected.filter { directories[$0.id] != $0 }
        let moved = rows.filter { row in directories[row.id].map { $0.url != row.url } ?? false }
        // A known directory that appears at another's address has only swapped addresses with it.
        let new = rows.filter { directories[$0.id] == nil && !$0.path.isEmpty }
        // A disk that returns to its own place displaces the directory that stood in for it.
        let returned = rows.filter { row in
            directories[row.id].map { $0.replacedAt != nil && $0.url == row.url } ?? false
        }
        let takenPlaces = Set((new + returned).map { [$0.url, $0.path] })
        for stored in directories(besides: connected) {
            var row = stored
            if let sibling = moved.first(where: { follows(stored, $0, among: connected) }) {
                row.url = sibling.url
                row.publicURL = sibling.publicURL
                row.grpcPort = sibling.grpcPort
            }
            if row.lastSeen == 0, !conditions.isWarmingUp {
                row.lastSeen = max(1, conditions.wallSeconds)
            }
            if row.replacedAt == nil, takenPlaces.contains([row.url, row.path]) {
                row.replacedAt = conditions.wallSeconds
            }
            if row != stored { rows.append(row) }
        }
        return rows.sorted { $0.id < $1.id }.prefix(Scheduler.pageLimit).map { .putDirectory($0) }
    }

    /// Returns whether a lost directory belongs to the server that has `moved` at a new address.
    ///
    /// At the old address, it would count as a server that is down. That is right only if a disk
    /// was carried from there to another server.
    private func follows(
        _ lost: DirectoryRow, _ moved: DirectoryRow, among connected: [DirectoryRow]
    )
        -> Bool
    {
        guard let before = directories[moved.id], before.url == lost.url,
            !connected.contains(where: { $0.url == lost.url })
        else { return false }
        let siblings = connected.filter { $0.url == moved.url }
        let isSameServer = siblings.compactMap { directories[$0.id] }.allSatisfy {
            $0.url == lost.url
        }
        let wasLostFirst =
            lost.lastSeen > 0 && (before.lastSeen == 0 || lost.lastSeen < before.lastSeen)
        let isReplaced = siblings.contains { $0.path == lost.path && directories[$0.id] == nil }
        return isSameServer && (wasLostFirst || isReplaced)
    }
}
