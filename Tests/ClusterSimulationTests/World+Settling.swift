import Allocation
import Model
import ReplicaControl

@testable import Cluster
@testable import Needles

/// Invariant 6: once the faults stop, every volume becomes whole, and an operator does only what a rule names.
extension World {
    /// The longest back-off of a job that is needed, twice, and some.
    private static let settlingLimit = 1500 * second

    func settle() throws(Violation) {
        tell("faults stop")
        network = Network()
        enableCatalog()
        // Faults that are under way end first.
        try run(for: 100 * millisecond)
        for machine in machines {
            makeRoom(on: machine)
            machine.start()
            machine.server?.frozenUntil = 0
            machine.server?.slowUntil = 0
        }
        if leader == nil { elect(after: 0) }
        leader?.lockHolder = nil
        let began = now
        while true {
            try run(for: min(2 * second + (now - began) / 8, 30 * second))
            if !isDrainPossible { drain([]) }
            let problems = oracle.ids.compactMap { id in problem(of: id).map { (id, $0) } }
            guard let (id, text) = problems.first else { break }
            if now - began > World.settlingLimit { fail(6, "\(text): \(describe(id))") }
            for (id, text) in problems {
                tell("volume \(id) has not settled: \(text)")
                assist(id)
            }
        }
        coverage.count("seconds to settle", (now - began) / second)
        try writeOnceMore()
    }

    /// Whether the other servers can hold every volume, beside those of its members that stay.
    private var isDrainPossible: Bool {
        let others = machines.filter { !isDrained($0) }
        return oracle.ids.allSatisfy { id in
            guard let row = oracle.volumes[id]?.row, row.stage != .deleted else { return true }
            let staying = others.filter { $0.has(id) && !isLeaving(id, $0) }.map(\.location)
            let free = others.filter { !$0.has(id) }.map(\.location)
            return machines.contains { isLeaving(id, $0) }
                ? row.replication.canComplete(staying, from: free)
                : row.replication.fit(staying + free) == row.replication.copies
        }
    }

    /// What keeps a volume from being in order.
    func problem(of id: VolumeID) -> String? {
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
            all.contains { $0.contains(.damaged) }
            || history.hasGarbledKey && holders.contains { hasGarbledRecord(id, on: $0) }
        guard let set = ReplicaSet(id, in: leader),
            isHealthy(set, leader) != isDamaged || history.ttl > 0
        else { return "its health is wrong" }
        return nil
    }

    /// Whether an unreadable record is indexed under a key that no client has written.
    ///
    /// A seal restores one changed byte. With more, a rebuilt index has only the key that the header shows.
    private func hasGarbledRecord(_ id: VolumeID, on machine: Machine) -> Bool {
        guard let volume = machine.server?.volumes[id] else { return false }
        return volume.damagedKeys.contains { key in
            guard !(1...NeedleKey(History.keyCount)).contains(key),
                let (generation, entry) = try? volume.locate(key), !entry.isDeleted
            else { return false }
            return (try? generation.data.read(key, entry)) == nil
        }
    }

    /// Does what status and log recommend.
    private func assist(_ id: VolumeID) {
        guard let leader, !leader.conditions.isWarmingUp, let set = ReplicaSet(id, in: leader),
            leader.scheduler.running[id] == nil,
            !leader.scheduler.waiting.contains(where: { $0.volume == id })
        else { return }
        func ask(_ request: JobRequest) {
            if submit(request, id) { coverage.count("operator: \(request.kind)") }
        }
        if let broken = set.replicas.first(where: { $0.absence == .failed })?.server {
            return ask(.remove(broken.key, .force, isTool: false))
        }
        guard set.isLive else {
            if let orphan = set.unlisted.first {
                ask(.remove(orphan.server.key, .force, isTool: false))
            }
            return
        }
        let open = set.replicas.compactMap(\.observed)
        guard !set.members.isEmpty else {
            return ask(open.first.map { .accept($0.server.key) } ?? .forget)
        }
        if set.members.allSatisfy({ $0.status?.isIncomplete == true }),
            let member = set.members.first
        {
            tell("the operator accepts the gaps of volume \(id)")
            coverage.count("operator: accept gaps")
            machine(at: member.server.url).server?.volumes[id]?.setReadOnly(nil)
        }
        // No rack can be added here, and nothing takes a volume out of its data centers unasked.
        let centers = Set(set.members.map(\.server.location.dataCenter))
        let places = machines.filter { !isDrained($0) }.map(\.location)
        if !places.contains(where: {
            centers.contains($0.dataCenter)
                && set.row.replication.fit(places, main: $0) == set.wanted
        }), !set.members.contains(where: leader.isDrained), !set.row.hasDiverged,
            set.unlisted.isEmpty
        {
            return ask(set.missing.isEmpty ? .setReplication(.single) : .accept(nil))
        }
        if !set.isWhole, settings.repairDelay == nil {
            let isWaiting = set.row.stage == .adopting || !set.hasSource && !set.missing.isEmpty
            ask(isWaiting ? .accept(nil) : .repair)
        }
        if isBlockedByUnlisted(set, leader) { return ask(.accept(nil)) }
        if set.row.hasDiverged { return ask(.merge(including: nil)) }
        if set.members.count > set.wanted { return ask(.setReplication(set.row.replication)) }
        for replica in set.unlisted {
            guard let count = leader.scheduler.notes[id]?.uniqueFiles[replica.directory] else {
                continue
            }
            let key = replica.server.key
            return ask(count > 0 ? .merge(including: key) : .remove(key, .proof, isTool: false))
        }
    }

    /// Unlisted replicas may occupy every target of a repair.
    ///
    /// None is deleted without a current member, or merged while one is missing.
    private func isBlockedByUnlisted(_ set: ReplicaSet, _ leader: Leader) -> Bool {
        guard !set.missing.isEmpty, !set.unlisted.isEmpty else { return false }
        let planner = Planner(
            map: leader, conditions: leader.conditions, scheduler: leader.scheduler)
        return !set.hasSource || (try? planner.repair(set)) == nil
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
