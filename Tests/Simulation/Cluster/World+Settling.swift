import Allocation
import Model
import ReplicaControl

@testable import Cluster
@testable import Needles

/// Invariant 6: once the faults stop, every volume becomes whole, and an operator does only what status says.
///
/// After crashes alone there is no operator.
extension World {
    /// The longest back-off of a job that is needed, twice, and some.
    ///
    /// A lower `CLUSTER_SETTLING`, in seconds, makes a run with many failures quicker.
    private static let settlingLimit =
        Ticks(ClusterSimulationTests.number("CLUSTER_SETTLING") ?? 1500) * second

    func settle() throws(Violation) {
        tell("faults stop")
        network = Network()
        // Faults that are under way end first.
        try run(for: 100 * millisecond)
        for machine in machines {
            makeRoom(on: machine)
            machine.wrongKey.until = 0
            machine.server?.outage.end()
            if machine.server?.asksForRestart == true { machine.crash() }
            machine.returnDisk()
            machine.start()
            machine.server?.frozenUntil = 0
            machine.server?.slowUntil = 0
        }
        if leader == nil { elect(after: 0) }
        leader?.lockHolder = nil
        let began = now
        while true {
            tier?.endFaults()
            try run(for: min(2 * second + (now - began) / 8, 30 * second))
            if rules != nil, !drains.isEmpty {
                // A blocked drain stays listed as a rule's obstacle until the leader plans again.
                drain([])
                continue
            }
            if !isDrainPossible { drain([]) }
            let problems = oracle.ids.compactMap { id in problem(of: id).map { (id, $0) } }
            guard let (id, text) = problems.first else { break }
            if now - began > World.settlingLimit {
                let invariant =
                    replicaProblem(of: id) != nil ? 6 : shards.problem(of: id) != nil ? 12 : 17
                fail(invariant, "\(text): \(describe(id))")
            }
            for (id, text) in problems {
                tell("volume \(id) has not settled: \(text)")
                if takeovers[id]?.isUnconverted == true, steps(of: id).isEmpty {
                    // Status may name other commands first, such as deleting a replica in the way.
                    if !erasure.convert(id), !hasOnlyCrashes { assist(id) }
                } else if takeovers[id]?.hasLostIndex == true, !hasOnlyCrashes {
                    submit(.delete, id)
                } else if !hasOnlyCrashes {
                    assist(id)
                }
            }
        }
        coverage.count(
            hasOnlyCrashes
                ? "seeds with crashes only"
                : needsOperator ? "seeds with an operator" : "seeds without an operator")
        coverage.count("seconds to settle", (now - began) / second)
        for id in oracle.ids { readBases(of: id) }
        try rules?.finish()
        if buckets == nil { try writeOnceMore() }
    }

    /// Every member of a settled volume reads the files in its base.
    func readBases(of id: VolumeID) {
        for server in servers(with: id) where oracle.volumes[id]?.ttl == 0 {
            for (key, content) in (server.contents(id) ?? []).enumerated()
            where server.readings[id]?.places[key] != nil {
                let read = Result {
                    Content(try server.volumes[id]?.read(NeedleKey(key + 1), cookie: Oracle.cookie))
                }
                guard (try? read.get()) != content else { continue }
                fail(12, "\(server.name) reads \(read) under key \(key): \(describe(id))")
            }
        }
    }

    /// Whether the other servers can hold every volume, beside those of its members that stay.
    private var isDrainPossible: Bool {
        let others = machines.filter { !isDrained($0) }
        return oracle.ids.allSatisfy { id in
            // Only a holder of SeaweedFS's shards can convert them.
            if let files = takeovers[id]?.files, !files.isEmpty,
                files.allSatisfy({ isDrained($0.machine) })
            {
                return false
            }
            guard let row = oracle.volumes[id]?.row, row.stage != .deleted else { return true }
            guard shards.fit(row, on: others) else { return false }
            let staying = others.filter { $0.has(id) && !isLeaving(id, $0) }.map(\.location)
            let free = others.filter { !$0.has(id) }.map(\.location)
            return machines.contains { isLeaving(id, $0) }
                ? row.replication.canComplete(staying, from: free)
                : row.replication.fit(staying + free) == row.replication.copies
        }
    }

    /// What keeps a volume from being in order.
    func problem(of id: VolumeID) -> String? {
        replicaProblem(of: id) ?? shards.problem(of: id) ?? rules?.problem(of: id)
    }

    private func replicaProblem(of id: VolumeID) -> String? {
        guard let leader, let history = oracle.volumes[id] else { return "there is no leader" }
        let holders = machines.filter { $0.has(id) }
        guard let row = history.row, row.stage != .deleted else {
            return holders.isEmpty ? nil : "it has replicas, but no row or a deleted one"
        }
        guard row.stage == .established, row.mode != .compatibility else {
            return "it is not adopted"
        }
        guard leader.scheduler.running[id] == nil,
            !leader.scheduler.waiting.contains(where: { $0.volume == id })
        else { return "it has a job" }
        guard Set(holders.map(\.directory)) == Set(row.members),
            holders.count == row.replication.copies,
            row.replication.fit(holders.map(\.location)) == holders.count,
            !holders.contains(where: { isLeaving(id, $0) })
        else { return "its replicas are not where they should be" }
        let statuses = holders.map { $0.server?.status(id) }
        let phase: ReplicaPhase = row.mode == .single ? .single : .active
        guard statuses.allSatisfy({ $0?.phase == phase && $0?.isIncomplete == false }),
            history.pending == 0
        else { return "a member is not active" }
        let all = holders.map {
            $0.server?.contents(id)?.map { oracle.visible($0, in: history) } ?? []
        }
        for key in history.keys.indices {
            let contents = all.map { $0[key] }
            // A damaged record of an expired file is not worth a repair.
            if history.ttl > 0, contents.allSatisfy({ $0 == .damaged || $0 == .absent }) {
                continue
            }
            if contents.contains(where: { $0 != contents[0] }) { return "key \(key) differs" }
        }
        let isDamaged =
            all.contains { $0.contains(.damaged) } || buckets?.checker.hasLostFile(in: id) == true
            || (history.hasGarbledKey && holders.contains { hasGarbledRecord(id, on: $0) })
        guard let set = ReplicaSet(id, in: leader.map),
            isHealthy(set, leader) != isDamaged || history.ttl > 0
        else { return "its health is wrong" }
        return nil
    }

    /// Whether an unreadable record is indexed under a key that no client has written.
    ///
    /// A metadata CRC restores one changed byte. With more, a rebuilt index has only the key that
    /// the header shows.
    private func hasGarbledRecord(_ id: VolumeID, on machine: Machine) -> Bool {
        guard let volume = machine.server?.volumes[id] else { return false }
        return volume.damagedKeys.contains { key in
            guard !(1...NeedleKey(History.keyCount)).contains(key),
                let (generation, entry) = try? volume.locate(key), !entry.isDeleted
            else { return false }
            return (try? generation.data.read(key, entry)) == nil
        }
    }

    /// Gives the first command that status prints for a volume.
    func assist(_ id: VolumeID) {
        guard let leader, !leader.conditions.isWarmingUp, leader.scheduler.running[id] == nil,
            !leader.scheduler.waiting.contains(where: { $0.volume == id })
        else { return }
        let remedies = Remedies(leader.map, leader.scheduler, leader.conditions)
        var commands = leader.map.connectedServers
            .filter { leader.map.absence(of: id, on: $0.key) == .failed }
            .compactMap { server -> JobRequest? in
                let removal = remedies.removal(ofUnopenable: id, on: server.key)
                // Status says that the leader replaces a damaged replica beside intact members.
                guard case .remove(_, .proof, _) = removal, server.damagedVolumes.contains(id),
                    settings.repairDelay != nil, leader.catalog[id]?.mode == .epochs
                else { return removal }
                return nil
            }
        if let health = health(of: id) {
            acceptGaps(of: health.set)
            commands += VolumeIssue.Kind.allCases.flatMap { kind in
                health.issues.filter { $0.kind == kind }
            }.flatMap { remedies.commands(for: $0, of: health).prefix(1) }
        }
        // Other repairs may be unable to succeed while status says that a base is beyond repair.
        if let first = commands.first, leader.scheduler.states[id]?.errors[first.kind] != nil,
            commands.contains(.decode(force: true)), chance(50)
        {
            commands = [.decode(force: true)]
        }
        // Status says that the leader repairs by itself, unless that is switched off.
        guard let command = commands.first(where: { $0 != .repair || settings.repairDelay == nil }),
            submit(command, id)
        else { return }
        coverage.count("operator: \(command.kind)")
        needsOperator = true
    }

    private func acceptGaps(of set: ReplicaSet) {
        guard let member = set.members.first,
            set.members.allSatisfy({ $0.status?.isIncomplete == true })
        else { return }
        tell("the operator accepts the gaps of volume \(set.id)")
        coverage.count("operator: accept gaps")
        machine(at: member.server.url).server?.volumes[set.id]?.setReadOnly(nil)
    }

    /// Every member of a settled volume coordinates a change.
    private func writeOnceMore() throws(Violation) {
        for id in oracle.ids {
            for server in servers(with: id)
            where oracle.volumes[id]?.row?[server.machine.directory] == .member
                && oracle.volumes[id]?.ttl == 0
            {
                let outcome = Box<Bool?>(nil)
                guard server.volumes[id] != nil else { continue }
                change(0, of: id, on: server) { outcome.value = $0 }
                let deadline = now + 30 * second
                try run { outcome.value != nil || now > deadline }
                // A balance may have moved it just now.
                guard outcome.value != true, settings.balanceInterval == nil,
                    leader?.scheduler.balance.isRunning == false
                else { continue }
                fail(6, "\(server.name) takes no change of a settled volume: \(describe(id))")
            }
        }
        try run(for: millisecond)
    }
}
