import Allocation
import Model
import Wire

/// Copies that are made anew because others were lost.
///
/// With too few copies a volume does not change: its servers take neither files nor deletes. So a copy made in such a
/// time has everything. Until that is known it is taken for an old one, see ``Topology/current(_:)``. It counts when
/// the masters have agreed that it does, and that copies elsewhere do not: whoever leads next must know that too.
extension Topology {
    /// Whether a volume lacks copies and has one to make them from.
    func isShort(_ entry: VolumeEntry) -> Bool {
        let want = layouts[entry.layout].key.replication.copies
        guard entry.holders.count < want || !entry.old.isEmpty else { return false }
        return current(entry).holders.count < want && !isOld(entry)
    }

    /// The ``VolumeEntry/raisedFrom`` of a volume with `count` copies that is to be in a layout.
    func raised(_ entry: VolumeEntry, to key: LayoutKey, _ count: Int) -> Int? {
        guard count < key.replication.copies else { return nil }
        return count >= layouts[entry.layout].key.replication.copies ? count : entry.raisedFrom
    }

    /// Volumes that lack copies, and since when; those that never had them are not waited for.
    func lacking(
        after grace: Duration, now: ContinuousClock.Instant
    ) -> [VolumeID: ContinuousClock.Instant] {
        var found = short
        for id in short.keys {
            // one that was lost since may come back
            guard let entry = volumes[id], let count = entry.raisedFrom,
                entry.holders.count >= count
            else { continue }
            found[id] = now - grace
        }
        return found
    }

    /// The server to copy a volume from: one that is not read-only if there is one, and was written to last.
    func bestSource(_ entry: VolumeEntry) -> ServerNode? {
        func rank(_ server: ServerNode) -> (Int, Int64, UInt64) {
            guard let info = server.volumes[entry.id]?.info else { return (-1, 0, 0) }
            return (info.isReadOnly ? 0 : 1, info.modifiedAtSecond, info.size)
        }
        return current(entry).holders.compactMap { servers[$0] }.max { rank($0) < rank($1) }
    }

    /// The servers with room for another copy of a volume that are where its replication wants one.
    func copyTargets(_ entry: VolumeEntry, now: ContinuousClock.Instant) -> [ServerNode] {
        let holders = current(entry).holders.compactMap { servers[$0] }
        guard let info = copies(current(entry)).max(by: { $0.size < $1.size }) else { return [] }
        let places = holders.map { ($0.dataCenter, $0.rack) }
        let type = LayoutKey.canonical(info.diskType)
        return servers.values.filter { server in
            !entry.holders.contains(server.key) && server.free(type) > 0
                && server.diskSpace[type].map { $0.free > info.size } ?? true
                && server.avoidedUntil.map { $0 <= now } ?? true
                && info.replication.allows(places + [(server.dataCenter, server.rack)])
        }
    }

    /// What may be in the way of a volume that no server fits: old copies of it.
    func oldPlaces(_ entry: VolumeEntry) -> String {
        let urls = entry.holders.filter { isOld($0, in: entry) }.compactMap { servers[$0]?.url }
        return urls.isEmpty
            ? "" : "; a stale replica blocks placement on \(urls.joined(separator: " and "))"
    }

    /// A copy is about to be made: it does not count before ``finish(_:)``, whichever master leads then.
    ///
    /// Returns what the new copy may be known by.
    mutating func expectCopy(of id: VolumeID, on key: ServerKey) -> [PlaceID] {
        guard var entry = volumes[id], let server = servers[key] else { return [] }
        let shown = shownHolders(entry)
        entry.old[server.id] = .unreviewed
        put(entry, shownBefore: shown)
        refresh(id)
        known.expect(server.marks, of: id)
        return server.marks
    }

    /// No copy was made after all: one that somebody else makes there is an ordinary one.
    mutating func giveUpCopy(of id: VolumeID, on key: ServerKey) {
        guard var entry = volumes[id], let server = servers[key], !entry.holders.contains(key)
        else { return }
        entry.old[server.id] = nil
        put(entry, shownBefore: shownHolders(entry))
    }

    /// Prepares that a new copy counts, if the volume has lacked copies all the time since `arrival`.
    mutating func admission(
        of id: VolumeID, on key: ServerKey, since arrival: UInt64
    ) -> CopyAdmission? {
        guard let server = servers[key], volumes[id]?.arrival == arrival else { return nil }
        return admission(of: Newcomer(volume: id, server: server.id, isSpare: true))
    }

    /// A server is about to go that has a copy.
    mutating func noteLoss(of id: VolumeID, on key: ServerKey) {
        // the only copy: a server may have a hundred thousand such
        guard let entry = volumes[id], entry.holders.count > 1 else { return }
        let holders = current(entry).holders
        let wanted = wantedCopies(entry, holders)
        guard holders.contains(key), wanted > 1, holders.count >= wanted else { return }
        volumes[id]?.whole = holders.compactMap { servers[$0]?.id }
        // It goes on without this one, if the others are known to have as much.
        guard holders.count > wanted, entry.strangers.isEmpty,
            let own = servers[key]?.volumes[id]?.info
        else { return }
        let equals = holders.filter { other in
            guard other != key, let info = servers[other]?.volumes[id]?.info else { return false }
            return info.isLike(own) || info.isAhead(of: own)
        }
        if equals.count >= wanted { diminished.insert(id) }
    }

    /// Whether a copy counts already.
    func counts(_ id: VolumeID, on key: ServerKey) -> Bool {
        volumes[id].map { $0.holders.contains(key) && !isOld(key, in: $0) } ?? false
    }

    /// Whether a copy that does not count is there beside one that does.
    func isExtra(_ id: VolumeID, on key: ServerKey) -> Bool {
        guard let entry = volumes[id] else { return false }
        return isOld(key, in: entry) && !isOld(entry)
    }

    /// Whether the masters are to agree on something.
    var hasAdmissions: Bool { !newcomers.isEmpty || !diminished.isEmpty }

    /// Prepares that a copy counts that was made by somebody else, or came back and has missed nothing; or
    /// that one counts no more.
    mutating func nextAdmission() -> CopyAdmission? {
        while let id = diminished.popFirst() {
            guard let entry = volumes[id], !isOld(entry),
                let any = current(entry).holders.first.flatMap({ servers[$0]?.id })
            else { continue }
            let holders = marks(current(entry))
            known.set(holders, of: id)
            return CopyAdmission(copy: Newcomer(volume: id, server: any), holders: holders)
        }
        while let newcomer = newcomers.popFirst() {
            if let admission = admission(of: newcomer) { return admission }
        }
        return nil
    }

    /// Prepares that an old copy counts, if only such are connected.
    mutating func acceptOld(_ id: VolumeID, on url: String) -> CopyAdmission? {
        guard let entry = volumes[id], isOld(entry), let server = server(at: url) else {
            return nil
        }
        // those that had it before are too late
        volumes[id]?.whole = []
        return admission(of: Newcomer(volume: id, server: server.id))
    }

    private mutating func admission(of newcomer: Newcomer) -> CopyAdmission? {
        guard let entry = volumes[newcomer.volume], canCount(newcomer, entry),
            let key = serverKey(newcomer.server), let server = servers[key]
        else { return nil }
        let others = isOld(entry) ? [] : marks(current(entry))
        let marks = others + [server.mark(of: entry.id)]
        // from here on whoever comes back with another copy is too late
        known.set(marks, of: entry.id)
        return CopyAdmission(copy: newcomer, holders: marks)
    }

    private func canCount(_ newcomer: Newcomer, _ entry: VolumeEntry) -> Bool {
        guard entry.old[newcomer.server] != nil, let key = serverKey(newcomer.server) else {
            return false
        }
        return entry.holders.contains(key) && (!newcomer.isSpare || isShort(entry))
    }

    private func marks(_ entry: VolumeEntry) -> [PlaceID] {
        entry.holders.compactMap { servers[$0]?.mark(of: entry.id) }
    }

    /// A copy counts from now on.
    mutating func countArrival(_ entry: inout VolumeEntry) {
        arrivals += 1
        entry.arrival = arrivals
    }

    /// The masters have agreed: the copy counts, unless others do since.
    mutating func finish(_ admission: CopyAdmission) {
        let (id, server) = (admission.copy.volume, admission.copy.server)
        guard var entry = volumes[id], canCount(admission.copy, entry),
            let key = serverKey(server), let mark = servers[key]?.mark(of: id),
            known.include(mark, of: id)
        else { return }
        let shown = shownHolders(entry)
        entry.old[server] = nil
        countArrival(&entry)
        put(entry, shownBefore: shown)
        refresh(id)
    }
}

/// A copy that is to count.
struct Newcomer: Sendable, Hashable {
    let volume: VolumeID
    let server: String
    /// Only if the volume lacks one.
    var isSpare = false
}

/// A copy that is to count, and the holders that count with it.
struct CopyAdmission: Sendable {
    let copy: Newcomer
    let holders: [PlaceID]
}
