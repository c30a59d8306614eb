import Allocation
import Model
import ReplicaControl

@testable import Cluster
@testable import Needles

/// What the replicas held when they were merged, which shows why a merge chose an older version.
final class MergeLog {
    private struct Participant {
        let disk: Ledger.DiskNumber
        let contents: [Content]
        /// The append time of each key's last change; `nil` once a compaction has dropped it.
        let times: [Ticks?]
        let isMember: Bool
        /// Whether its stored epoch is from masters that have lost their state, and so shows no order.
        let hasForeignEpoch: Bool
        let isIncomplete: Bool
        let rolledBackAt: Ticks?
    }

    private struct Merge {
        let began: Ticks
        let participants: [Participant]
        let usesEpochs: Bool
        let takesLatest: Bool
        /// In the merge of a late replica, the keys that the member has recorded since it went on.
        let keptKeys: Set<NeedleKey>?
    }

    private struct Opening {
        let contents: [Content]
        let lastAppend: Ticks
    }

    private unowned let world: World
    private var merges: [VolumeID: [Merge]] = [:]
    /// By how much a clock was ahead when it showed each millisecond.
    private var leads: [Ticks: Ticks] = [:]
    /// The readings of clocks that were behind.
    private var lags: [(disk: Ledger.DiskNumber, shown: Ticks, actual: Ticks)] = []
    /// The records that replicas had when they were opened, and whose original times are unknown.
    private var openings: [VolumeID: [Opening]] = [:]

    init(_ world: World) { self.world = world }

    /// Notes that the engine has read a machine's clock.
    func noteReading(on machine: Machine) {
        if machine.clockOffset < 0 {
            lags.append((machine.diskNumber, world.now + machine.clockOffset, world.now))
        }
        guard machine.clockOffset > 0 else { return }
        let shown = (world.now + machine.clockOffset) / millisecond
        // A copy with a TTL keeps the time to within a millisecond.
        for time in shown...shown + 1 { leads[time] = max(leads[time] ?? 0, machine.clockOffset) }
    }

    /// Notes a replica that a restart, a copy or a move has opened, or that has got a new base.
    func noteOpening(of volume: Volume, on server: Server) {
        guard let contents = server.contents(volume.id) else { return }
        openings[volume.id, default: []].append(
            Opening(contents: contents, lastAppend: Ticks(volume.lastAppend / 1000) - World.origin))
    }

    /// Notes a reconciliation that is about to begin.
    func note(_ plan: Reconciliation, of id: VolumeID, at server: Server) {
        guard plan.savesDisplaced, let history = world.oracle.volumes[id] else { return }
        let sources = plan.sources.prefix(plan.rule == .mirror ? 1 : .max)
            .compactMap { world.machine(at: $0.address.http).server }
        let participants = ([server] + sources).compactMap { server -> Participant? in
            guard let volume = server.volumes[id], let contents = server.contents(id),
                let status = server.status(id)
            else { return nil }
            return Participant(
                disk: server.machine.diskNumber, contents: contents,
                times: server.outage.bypassed { contents.indices.map(volume.timeOfLastChange) },
                isMember: history.row?[server.machine.directory] == .member,
                hasForeignEpoch: status.storedEpoch != 0
                    && ReplicaEvidence.storedEpoch(
                        status, authority: world.register.catalog.authority) == nil,
                isIncomplete: status.isIncomplete,
                rolledBackAt: history.rollbacks[server.machine.directory])
        }
        if plan.rule != .mirror { world.coverage.count("merges") }
        world.tell(
            "the replicas of volume \(id) date their keys \(participants.map { $0.times.map { $0 ?? 0 } })"
        )
        let keys = Set((1...History.keyCount).map { NeedleKey($0) })
        let keptKeys = plan.keepsOwnFrom.map { offset -> Set<NeedleKey> in
            server.outage.bypassed {
                (try? server.volumes[id]?.keys(among: keys, recordedFrom: offset)) ?? []
            }
        }
        merges[id, default: []].append(
            Merge(
                began: world.now, participants: participants,
                usesEpochs: history.row?.mode == .epochs,
                takesLatest: plan.rule != .mirror || participants.last?.isIncomplete == true,
                keptKeys: keptKeys))
    }

    /// Returns why a merge preferred `winner` to a change that began at `began`.
    ///
    /// `isRight` accepts the content of that change, and of those that may have followed it.
    func excuse(
        for winner: Content, key: Int, of id: VolumeID, over began: Ticks,
        isRight: (Content) -> Bool
    ) -> Excuse? {
        for merge in (merges[id] ?? []).reversed() where merge.began >= began {
            let right = merge.participants.filter { isRight($0.contents[key]) }
            let wrong = merge.participants.filter { !isRight($0.contents[key]) }
            guard !right.isEmpty, wrong.contains(where: { $0.contents[key] == winner }) else {
                continue
            }
            if let kept = merge.keptKeys {
                // A late replica costs no change unless a disk has gone back to a time before it.
                guard merge.participants.contains(where: { ($0.rolledBackAt ?? -1) >= began })
                else { continue }
                // A repair has appended the restored member's old version again.
                if kept.contains(NeedleKey(key + 1)), merge.participants[0].contents[key] == winner
                {
                    return .misdatedVersion
                }
            }
            if right.allSatisfy(\.isIncomplete),
                wrong.contains(where: { ($0.rolledBackAt ?? -1) >= began && !$0.isIncomplete })
            {
                return .lostRange
            }
            guard merge.takesLatest, let won = wrong.compactMap({ $0.times[key] }).max() else {
                continue
            }
            if right.contains(where: { $0.times[key] == nil }),
                right.allSatisfy({ ($0.times[key] ?? .min) <= won })
            {
                let isShown =
                    merge.usesEpochs
                    && merge.participants.allSatisfy { $0.isMember && !$0.hasForeignEpoch }
                if isShown { continue }
                return .compactedDelete
            }
            guard let lost = right.compactMap({ $0.times[key] }).max(), won >= lost else {
                continue
            }
            let actual = won - (leads[won / millisecond] ?? 0)
            let changes = world.oracle.operations.filter {
                $0.volume == id && $0.key == key && $0.ended >= began
            }
            let writers = changes.flatMap(\.recordedOn) + right.map(\.disk)
            let wasSlow = lags.contains {
                writers.contains($0.disk) && $0.shown <= lost && $0.actual >= max(actual, began)
            }
            if actual < lost || wasSlow { return .mergeByClocks }
            // A foreign file wins by its time even if it has been damaged since.
            if winner == .damaged,
                openings[id, default: []].contains(where: {
                    guard case .file(let number) = $0.contents[key] else { return false }
                    return world.oracle.operations[number].ended == 0 && $0.lastAppend == won
                })
            {
                return .foreignFile
            }
            // Either the older version was appended after the newer change, or that left no record.
            let isRedated =
                actual >= began
                && openings[id, default: []].contains {
                    $0.contents[key] == winner && $0.lastAppend >= won
                }
            // A restored disk has lost the change's record, even if an earlier one has the same content.
            let unrestored = right.filter {
                ($0.rolledBackAt ?? -1) < began || ($0.times[key] ?? .max) >= began
            }
            let isRepeated = changes.contains {
                $0.began == began && ($0.isDelete || $0.restoration != nil)
                    && $0.recordedOn.isDisjoint(with: unrestored.map(\.disk))
            }
            guard isRedated || isRepeated else { continue }
            if case .file(let number) = winner, world.oracle.operations[number].ended == 0 {
                return .foreignFile
            }
            return .misdatedVersion
        }
        return nil
    }
}

extension Volume {
    /// Returns `nil` if the key was never written, or a compaction has dropped its delete.
    ///
    /// A later rebase onto older shards writes a tombstone again, but can date it only by their file.
    fileprivate func timeOfLastChange(of number: Int) -> Ticks? {
        let key = NeedleKey(number + 1)
        guard let (generation, entry) = try? locate(key),
            let state = (try? summarizedEntry(key)).flatMap({ KeyState(key, $0) })
        else { return nil }
        let appendTime = originalTimes.time(of: state)
        if entry.isDeleted, appendTime == 0, state.appendTime > 0 { return nil }
        if entry.isDeleted, let row = try? generation.data.thin?.table.row(key),
            appendTime == row.summary.appendTime + 1
        {
            return nil
        }
        return Ticks(appendTime / 1000) - World.origin
    }
}
