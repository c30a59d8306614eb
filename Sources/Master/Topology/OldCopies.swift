import Allocation
import Model

/// A volume with more holders than copies, or with old ones.
struct Surplus {
    /// Since when.
    let begun: ContinuousClock.Instant
    /// Since when, or when it was last looked at.
    var since: ContinuousClock.Instant
    /// What its servers had told then.
    var copies: [ServerKey: VolumeInfo]
}

/// What is known of an old copy.
enum OldCopyState: Sendable {
    case unreviewed
    /// It was compared with the others, or is being; it may have files that they lack.
    case reviewed
    /// The others have all its files.
    case spare
}

/// The old copies on one server that nobody was told of.
struct OldCopies: Sendable {
    let url: String
    var copies: [DoubtfulCopy] = []

    /// Volumes named in one line of the log.
    private static let lineVolumes = 100

    /// What to say of those whose files are on other copies as well.
    func news(of ids: [VolumeID]) -> [String] {
        stride(from: 0, to: ids.count, by: OldCopies.lineVolumes).map { start in
            let names = ids[start...].prefix(OldCopies.lineVolumes).map { "\($0)" }
            return
                "\(url) has stale replicas, excluded from lookups and writes; the current "
                + "replicas have all their files, so delete them: weed volume delete -node=\(url) "
                + "\(names.joined(separator: " "))"
        }
    }
}

/// Copies that a volume does without.
///
/// A server whose volumes got new copies elsewhere may come back with its old disk. Then a volume has more
/// holders than copies, and one of them lacks what was written and deleted meanwhile. It is taken for no copy
/// for as long as there is another: look-ups do not name it, and the volume takes files without it.
///
/// What a server told last is never more than it has. So a copy is old if it has less now than enough others
/// had when it must have had all of theirs too: before its server came, or longer ago than a server may be
/// silent. One that comes back and has the same is left out as well, so that the volume goes on; it counts
/// again when it is needed and has missed nothing. Only servers that were part of this cluster before are
/// judged so: the copies of others may be other volumes.
extension Topology {
    /// After so long every server that is still connected has reported again.
    static let surplusPatience = Duration.seconds(40)

    /// The volume without its old copies, unless there are no others.
    func current(_ entry: VolumeEntry) -> VolumeEntry {
        if entry.old.isEmpty { return entry }
        var current = entry
        current.holders.removeAll { isOld($0, in: entry) }
        if current.holders.isEmpty { current.holders = entry.spare }
        return current
    }

    /// The old copies to read from when there are no others: one too few, so that they take no changes.
    func bestOld(_ entry: VolumeEntry) -> [ServerKey] {
        func age(_ key: ServerKey) -> (Int64, UInt64) {
            let info = servers[key]?.volumes[entry.id]?.info
            return (info?.modifiedAtSecond ?? 0, info?.size ?? 0)
        }
        let most = max(1, wantedCopies(entry, entry.holders) - 1)
        if entry.holders.count <= most { return entry.holders }
        let best = entry.holders.sorted { age($0) > age($1) }.prefix(most)
        return entry.holders.filter(best.contains)
    }

    /// Whether only old copies of a volume are left.
    func isOld(_ entry: VolumeEntry) -> Bool { entry.holders.allSatisfy { isOld($0, in: entry) } }

    func isOld(_ key: ServerKey, in entry: VolumeEntry) -> Bool {
        servers[key].map { entry.old[$0.id] != nil } ?? false
    }

    /// Looks whether a copy counts that has just come.
    mutating func checkArrived(
        _ entry: inout VolumeEntry, _ key: ServerKey, isMade: Bool, now: ContinuousClock.Instant
    ) {
        // the only one of a volume of which nothing is known: a server may bring a hundred thousand
        if entry.holders.count == 1, !known.know(entry.id) { return }
        guard let server = servers[key], entry.old[server.id] == nil else { return }
        let others = entry.holders.filter { $0 != key && !isOld($0, in: entry) }
        let wanted = wantedCopies(entry, entry.holders)
        let isKnown = known.include(server.mark(of: entry.id), of: entry.id)
        if isMade {
            // In place of a lost one, which may come back?
            let isReplacement = entry.isGrown && !others.isEmpty && others.count < wanted
            guard !isKnown || isReplacement else { return }
            leaveOut(&entry, server)
            // one that was made from an old copy is as old, and one that is held is part of a move
            if !others.isEmpty, !server.held.contains(entry.id) {
                newcomers.insert(Newcomer(volume: entry.id, server: server.id))
            }
        } else if !isKnown {
            leaveOut(&entry, server)
            let isSettled = short[entry.id].map { now - $0 >= Topology.surplusPatience } ?? false
            if isSettled || entry.whole.contains(server.id) { readmit(entry) }
        } else if wanted > 1, others.count >= wanted, server.returned.contains(entry.id) {
            // The volume got others while this server was away. All that was acknowledged is on them: what
            // this one has more was not, and what it owes them is out of date.
            leaveOut(&entry, server)
        } else {
            // a single copy that is being moved is there twice for a moment, and alike
            markOld(&entry, key, others: told(entry)) {
                $0.isAhead(of: $1) || wanted > 1 && $0.isLike($1)
            }
        }
    }

    private func leaveOut(_ entry: inout VolumeEntry, _ server: ServerNode) {
        entry.strangers.remove(server.id)
        entry.old[server.id] = .unreviewed
    }

    /// Notes whether a volume is to be looked at later.
    mutating func noteSurplus(_ entry: VolumeEntry, now: ContinuousClock.Instant) {
        let isOdd =
            !entry.old.isEmpty
            || entry.holders.count > 1 && entry.holders.count > wantedCopies(entry, entry.holders)
        guard isOdd || !surplus.isEmpty else { return }
        let begun = surplus[entry.id]?.begun ?? now
        surplus[entry.id] = isOdd ? Surplus(begun: begun, since: now, copies: told(entry)) : nil
    }

    /// What the servers of a volume told last.
    private func told(_ entry: VolumeEntry) -> [ServerKey: VolumeInfo] {
        entry.holders.reduce(into: [:]) { $0[$1] = servers[$1]?.volumes[entry.id]?.info }
    }

    /// Looks for old copies among those of volumes that have had too many for a while.
    ///
    /// Returns those that nobody was told of: one that is moved is gone by then.
    mutating func reviewSurplus(now: ContinuousClock.Instant) -> [OldCopies] {
        var found: [ServerKey: OldCopies] = [:]
        for (id, before) in surplus where now - before.since >= Topology.surplusPatience {
            guard var entry = volumes[id], !entry.isMoving else { continue }
            let shown = shownHolders(entry)
            readmit(entry)
            for key in entry.holders {
                markOld(&entry, key, others: before.copies) { $0.isAhead(of: $1) }
            }
            // they are not to be deleted while there is nothing newer
            for key in isOld(entry) ? [] : entry.holders {
                guard let server = servers[key], entry.old[server.id] == .unreviewed else {
                    continue
                }
                entry.old[server.id] = .reviewed
                let others = current(entry).holders
                found[key, default: OldCopies(url: server.url)].copies +=
                    [doubtful(key, entry, beside: others)].compactMap(\.self)
            }
            noteSurplus(entry, now: now)
            put(entry, shownBefore: shown)
            refresh(id)
        }
        return Array(found.values)
    }

    /// Has old copies count again that have missed nothing, if there are too few others.
    ///
    /// With too few copies a volume does not change, and since then every server has reported.
    private mutating func readmit(_ entry: VolumeEntry) {
        let others = current(entry).holders
        guard !isOld(entry), others.count < wantedCopies(entry, entry.holders) else { return }
        let infos = told(entry)
        for key in entry.holders where !others.contains(key) {
            guard let server = servers[key], let own = infos[key] else { continue }
            // each of the others has all that was acknowledged, and since then there was nothing more
            if entry.whole.contains(server.id)
                || others.contains(where: { infos[$0].map(own.hasAll) == true })
            {
                newcomers.insert(Newcomer(volume: entry.id, server: server.id, isSpare: true))
            }
        }
    }

    private mutating func markOld(
        _ entry: inout VolumeEntry, _ key: ServerKey, others: [ServerKey: VolumeInfo],
        if isEnough: (VolumeInfo, VolumeInfo) -> Bool
    ) {
        guard let server = servers[key], let own = server.volumes[entry.id]?.info,
            entry.old[server.id] == nil, server.isKnown || server.returned.contains(entry.id)
        else { return }
        let better = current(entry).holders.filter {
            $0 != key && others[$0].map { isEnough($0, own) } == true
        }
        guard better.count >= wantedCopies(entry, entry.holders) else { return }
        leaveOut(&entry, server)
    }

    /// The copies of a volume that lists for tools name.
    ///
    /// Old ones whose files are all on the others are left out: of too many copies `volume.fix.replication` deletes
    /// the smallest, which is a good one when the good ones were compacted, and others would move an old copy, or put
    /// back what was deleted. The rest is named: the original's servers delete a copy that a tool does not know of when
    /// it has another one made in its place.
    func listedHolders(_ entry: VolumeEntry) -> [ServerKey] {
        let current = current(entry).holders
        return entry.holders.filter { key in
            current.contains(key) || servers[key].map { entry.old[$0.id] != .spare } ?? false
        }
    }

    /// Copies that lists for tools leave out, by server.
    var unlisted: [ServerKey: Set<VolumeID>] {
        var unlisted: [ServerKey: Set<VolumeID>] = [:]
        for entry in volumes.values where !entry.old.isEmpty {
            let listed = listedHolders(entry)
            for key in entry.holders where !listed.contains(key) {
                unlisted[key, default: []].insert(entry.id)
            }
        }
        return unlisted
    }
}

extension VolumeInfo {
    /// Seconds that the clocks of two servers may differ by.
    private static let clockSlack: Int64 = 10

    /// Whether this copy has what another one of the volume has, no more and no less.
    func isLike(_ other: VolumeInfo) -> Bool {
        (compactRevision, size, files) == (other.compactRevision, other.size, other.files)
    }

    /// Whether this copy has all that another one has, the last change included.
    ///
    /// Files may be of one length, and a server that is killed in the middle of a change may have one that
    /// nobody else has. Holders write a file in the same moment: where clocks differ, or a second ends just
    /// then, a good copy is taken for an old one, which loses nothing.
    func hasAll(of other: VolumeInfo) -> Bool {
        isLike(other) && modifiedAtSecond == other.modifiedAtSecond
    }

    /// Whether this copy has what another one of the volume lacks.
    ///
    /// Every change makes a copy longer until it is compacted, and one that was compacted more often is ahead
    /// if it went on: with later files, or with fewer.
    func isAhead(of other: VolumeInfo) -> Bool {
        let isLater = modifiedAtSecond > other.modifiedAtSecond + VolumeInfo.clockSlack
        if compactRevision != other.compactRevision {
            return compactRevision > other.compactRevision && (isLater || files < other.files)
        }
        return size > other.size && (isLater || files != other.files)
            && modifiedAtSecond >= other.modifiedAtSecond - VolumeInfo.clockSlack
    }
}
