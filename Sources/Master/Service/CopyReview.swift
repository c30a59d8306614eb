import Log
import Model
import Synchronization
import Wire

extension MasterCore {
    /// Looks at copies that a volume does without, and says which of them can be deleted.
    ///
    /// That is said of none before its files were found on the other copies. Returns when all were compared.
    func reviewCopies(_ peers: PeerSource, now: ContinuousClock.Instant) async {
        let (old, disputed) = change { shared in
            (shared.topology.reviewSurplus(now: now), shared.topology.disputedCopies(now: now))
        }
        for server in old { await reviewOld(server, peers) }
        for (id, copies) in disputed.sorted(by: { $0.key < $1.key }) {
            await reviewDisputed(id, copies, peers, now: now)
        }
    }

    /// Files that no other copy has; `nil` with a reason in the log when nobody can tell.
    private func loneFiles(_ copy: DoubtfulCopy, _ peers: PeerSource) async -> Int? {
        do throws(PeerError) {
            return try await peers.countLoneFiles(copy)
        } catch {
            logger.warning(
                "cannot compare the replicas of volume \(copy.volume)",
                metadata: ["server": "\(copy.server.http)", "error": "\(error)"])
            return nil
        }
    }

    private func reviewOld(_ server: OldCopies, _ peers: PeerSource) async {
        var spare: [VolumeID] = []
        for copy in server.copies {
            let count = await loneFiles(copy, peers)
            if count == 0 {
                spare.append(copy.volume)
                change { $0.topology.foundSpare(copy) }
            } else {
                logger.error(
                    "\(server.url) has a stale replica of volume \(copy.volume), excluded from "
                        + "lookups and writes; keep it, because "
                        + (count.map { "\($0) of its files exist nowhere else" }
                            ?? "it may have files that exist nowhere else"))
            }
        }
        for line in server.news(of: spare) { logger.error("\(line)") }
    }

    private func reviewDisputed(
        _ id: VolumeID, _ copies: [DoubtfulCopy], _ peers: PeerSource,
        now: ContinuousClock.Instant
    ) async {
        var lone: [(copy: DoubtfulCopy, count: Int?)] = []
        for copy in copies {
            let count = await loneFiles(copy, peers)
            if count != 0 { lone.append((copy, count)) }
        }
        let own = lone
        change { $0.topology.compared(copies, lone: own.map(\.copy), now: now) }
        // One alone: two that are equal have nothing of their own either.
        let spare = copies.first { copy in !lone.contains { $0.copy == copy } }?.server.http
        let advice =
            spare.map {
                "the replica on \($0) has no unique files and can be deleted: weed volume delete "
                    + "-node=\($0) \(id)"
            } ?? "do not delete any replica"
        if lone.isEmpty {
            logger.warning("volume \(id) is over-replicated: \(advice)")
        } else {
            let places = lone.map {
                "\($0.copy.server.http) (\($0.count.map(String.init) ?? "unknown"))"
            }
            logger.error(
                "volume \(id) has conflicting replicas; unique files by server: "
                    + "\(places.joined(separator: ", ")); \(advice)")
        }
    }
}
