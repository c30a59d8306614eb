import Allocation
import Model
import Platform
import ReplicaControl

@testable import Cluster

/// One message of a heartbeat stream.
struct Heartbeat {
    /// What the server had when it sent this; the leader reads from it only what is no part of the list.
    let report: Report
    let delta: ReplicaDelta
    let isWholeList: Bool
}

/// The two ends of the delta protocol on one stream.
///
/// A real stream loses and repeats nothing. Doing so here stands for any bug that makes the two ends disagree.
struct HeartbeatLists {
    /// What the server has told; `nil` if its next message is the whole list.
    var told: ReplicaList?
    private var earlier: Heartbeat?
    /// Its own, so that a seed's other choices do not depend on the number of heartbeats.
    private var generator: SeededGenerator

    init(seed: UInt64) { generator = SeededGenerator(seed: seed) }

    /// The messages that arrive for a report.
    mutating func messages(for report: Report, isLossy: Bool) -> [Heartbeat] {
        var list = told ?? ReplicaList()
        let listed = report.replicas.keys.sorted().compactMap { report.replicas[$0]?.listed }
        let message = Heartbeat(
            report: report,
            delta: list.update(to: listed, absences: report.absences, shards: report.shards),
            isWholeList: told == nil)
        told = list
        guard isLossy, !message.isWholeList else { return [message] }
        defer { earlier = message }
        switch generator.next() % 40 {
        case 0: return []
        case 1: return [message, message]
        case 2: return [message] + [earlier].compactMap(\.self)
        default: return [message]
        }
    }
}

extension Report.Entry {
    var listed: ListedReplica { ListedReplica(info: info, status: status) }
}

extension Report {
    var digest: UInt64 {
        (replicas.values.map(\.listed.digest) + absences.map { $1.digest(of: $0) }).reduce(0, &+)
            &+ shards.all.map(\.digest).reduce(0, &+)
    }

    /// The digest leaves out what replica files say, so that masters of 0.2 can check it.
    var withoutReplicaFiles: Report {
        var report = self
        for id in replicas.keys {
            report.replicas[id]?.status.wasActive = false
            report.replicas[id]?.status.hasUsedEpochs = false
            report.replicas[id]?.status.storedEpoch = 0
            report.replicas[id]?.status.movedFrom = 0
            report.replicas[id]?.status.goal = nil
        }
        return report
    }

    func applying(_ message: Heartbeat) -> Report {
        var report = message.isWholeList ? Report() : self
        for replica in message.delta.changed {
            let id = replica.info.id
            guard var entry = message.report.replicas[id], let status = replica.status else {
                continue
            }
            entry.info = replica.info
            entry.status = status
            report.replicas[id] = entry
            report.absences[id] = nil
        }
        for id in message.delta.removed {
            report.replicas[id] = nil
            report.absences[id] = nil
        }
        for (id, absence) in message.delta.absences where report.replicas[id] == nil {
            report.absences[id] = absence
        }
        for shard in message.delta.changedShards { report.shards[shard.id] = shard }
        for id in message.delta.removedShards { report.shards[id] = nil }
        for (id, entry) in message.report.replicas { report.replicas[id]?.isHeld = entry.isHeld }
        report.rooms = message.report.rooms
        report.hasFailedDisk = message.report.hasFailedDisk
        report.unconvertedShards = message.report.unconvertedShards
        report.isFull = message.report.isFull
        report.peerFailures = message.report.peerFailures
        return report
    }
}

extension World {
    /// Whether the leader takes its list of a server for that server's own; it must be right about that.
    func isInSync(_ report: Report, after message: Heartbeat) -> Bool {
        guard plant == .digest || report.digest == message.delta.digest else {
            coverage.count("digest mismatches")
            return false
        }
        if report.withoutReplicaFiles != message.report.withoutReplicaFiles {
            fail(5, "the leader has a server's list wrong, and does not know")
        }
        return true
    }

    /// Each replica that a new leader would name from its catalog has every acknowledged change.
    func checkCatalogLookup(of id: VolumeID) {
        guard let leader, let history = oracle.volumes[id], !history.isUnprotected,
            var named = leader.memberDirectories(of: id)?.map(\.id)
        else { return }
        if plant == .lookup { named += leader.catalog[id]?.directories(.excluded) ?? [] }
        for directory in named {
            // One that was rolled back is no witness, and passes reads on.
            guard let machine = machine(with: directory),
                !history.rolledBack.contains(machine.directory),
                let contents = machine.server?.contents(id)
            else { continue }
            coverage.count("checked lookups")
            for (key, content) in contents.enumerated()
            where !oracle.allows(content, key: key, in: history) {
                fail(
                    2,
                    "a lookup of volume \(id) names \(machine.address.host), with \(content) under key \(key)"
                )
            }
        }
    }
}
