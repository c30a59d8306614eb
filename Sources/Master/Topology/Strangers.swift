import Model

/// Copies that do not belong to a volume although they have its id.
///
/// A server of another cluster may have joined, or one be back that was away while the volume moved. With
/// more copies than the volume's rule says, and other files in them, half of all readers would be sent to
/// files that are not there. So look-ups name the copies that were there before, and leave the stranger
/// out for as long as those are enough. Nothing is deleted: that is for people to decide. When nobody
/// knows who was there before, all are named.
extension Topology {
    /// How long a server has been connected whose copies were there before.
    static let settlingTime = Duration.seconds(60)
    /// Strangers that wait to be named in the log.
    static let strangerNews = 1000

    /// What is to be said of strangers that were found since somebody asked.
    mutating func takeStrangers() -> [String] {
        if strangers.isEmpty { return [] }
        defer { strangers = [] }
        return strangers
    }

    /// The holders that look-ups name.
    func shownHolders(_ entry: VolumeEntry) -> [ServerKey] {
        let entry = current(entry)
        if entry.strangers.isEmpty { return entry.holders }
        let known = entry.holders.filter { !isStranger($0, in: entry) }
        return known.count >= wantedCopies(entry, known) ? known : entry.holders
    }

    private func isStranger(_ key: ServerKey, in entry: VolumeEntry) -> Bool {
        servers[key].map { entry.strangers.contains($0.id) } ?? false
    }

    func wantedCopies(_ entry: VolumeEntry, _ holders: [ServerKey]) -> Int {
        let infos = holders.lazy.compactMap { servers[$0]?.volumes[entry.id]?.info }
        return infos.map(\.replication.copies).max() ?? 1
    }

    /// Looks for strangers among the copies of a volume, one of which has just come.
    mutating func findStrangers(_ entry: inout VolumeEntry, now: ContinuousClock.Instant) {
        let id = entry.id
        let holders = current(entry).holders.filter { !isStranger($0, in: entry) }
        guard holders.count > 1, holders.count > wantedCopies(entry, holders) else { return }
        let before = last.recentHolders(of: id, now: now)
        let known = holders.filter { key in
            guard let server = servers[key] else { return false }
            return now - server.since >= Topology.settlingTime || server.returned.contains(id)
                || before.contains(server.url)
        }
        guard !known.isEmpty, known.count >= wantedCopies(entry, known) else { return }
        func files(_ key: ServerKey) -> UInt64 { servers[key]?.volumes[id]?.info.files ?? 0 }
        for key in holders where !known.contains(key) && !known.map(files).contains(files(key)) {
            guard let server = servers[key] else { continue }
            entry.strangers.insert(server.id)
            guard strangers.count < Topology.strangerNews else { continue }
            let url = server.url
            let others = known.compactMap { servers[$0]?.url }.joined(separator: ", ")
            strangers.append(
                "volume \(id) has conflicting replicas: \(files(key)) files on \(url), but "
                    + "\(files(known[0])) on \(others), where it was before; lookups exclude "
                    + "\(url); keep both until the log says that one has every file of the other")
        }
    }
}
