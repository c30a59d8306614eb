import Allocation
import Model
import Platform
import ReplicaControl

@testable import Cluster
@testable import Master

/// Keeps each bucket's names in step with its data, and checks the invariants about them.
struct ModelBuckets {
    /// The bytes of a name's record.
    private static let recordSize: UInt64 = 256
    /// The share of the names whose objects are replaced in a step.
    private static let overwrittenShare = 0.02

    let cluster: ModelCluster

    private var allNames: [ModelVolume] { cluster.sortedVolumes.filter(\.holdsNames) }

    static func users(ofNames bucket: BucketName) -> Scenario.Users {
        Scenario.Users(
            name: bucket.namesCollection, replication: .single, end: .never, lifetime: 0,
            fileSize: recordSize, filesPerSecond: 0,
            rule: CollectionRule(name: bucket.namesCollection))
    }

    func names(of users: Scenario.Users) -> ModelVolume? {
        users.bucket.flatMap { bucket in
            cluster.volumes.values.first { $0.users.name == bucket.namesCollection }
        }
    }

    private func data(of names: ModelVolume) -> [ModelVolume] {
        let collection = CollectionKind(names.users.name).bucketOfNames?.dataCollection
        return cluster.sortedVolumes.filter { $0.users.name == collection }
    }

    /// Rewrites some names, and deletes those whose objects have gone within the last `seconds`.
    func follow(over seconds: UInt64, _ random: inout SeededGenerator) {
        for names in allNames {
            if names.takesWrites, seconds > 0 {
                names.add(
                    UInt64(Double(names.liveFiles) * Self.overwrittenShare), now: cluster.now)
            }
            let objects = data(of: names).reduce(0) { $0 + $1.liveFiles }
            guard names.liveFiles > objects else { continue }
            names.delete(
                share: Double(names.liveFiles - objects) / Double(names.liveFiles), over: seconds,
                now: cluster.now, &random)
        }
    }

    /// Checks the names of every bucket, after the leader has done its work.
    func check(_ scenario: Scenario) throws(Violation) {
        for users in scenario.users where users.bucket != nil {
            guard let names = names(of: users) else {
                throw Violation(invariant: .exemption, text: "\(users.name) has lost its names")
            }
            try checkExemption(of: names)
            try checkProtection(of: names)
        }
    }

    private func checkExemption(of names: ModelVolume) throws(Violation) {
        func require(_ isMet: Bool, _ fault: String) throws(Violation) {
            guard !isMet else { return }
            throw Violation(
                invariant: .exemption, text: "volume \(names.id) \(fault)\n\(cluster.summary)")
        }
        let topology = cluster.master.topology
        try require(!names.replicas.contains(where: \.isThin), "is encoded or tiered")
        try require(
            ([names] + data(of: names)).allSatisfy(\.settings.ttl.isNone), "or its data has a TTL")
        let states = topology.collections.all(topology.catalog.rules) { $0 == names.users.name }
        try require(!states.contains(where: \.state.isOverQuota), "counts against a quota")
        for replica in names.replicas {
            let server = replica.disk.server
            let type = replica.disk.hardware.type
            let disks = server.disks.filter { $0.hardware.type == type }
            // The leader and the model round the slots of shards differently.
            guard disks.allSatisfy(\.shards.isEmpty) else { continue }
            let counted = topology.servers.values.first { $0.url == server.url }?.takenSlots(type)
            try require(counted == disks.reduce(0) { $0 + $1.takenSlots }, "takes a slot")
        }
    }

    private func checkProtection(of names: ModelVolume) throws(Violation) {
        let data = data(of: names)
        let most = data.map(\.replicas.count).max() ?? 1
        let isRedundant = most > 1 || data.contains { $0.replicas[0].isThin }
        let wanted = isRedundant ? max(most, 3) : 1
        let holders = names.replicas.map(\.disk.server)
        guard holders.count < wanted else {
            cluster.events[
                "checks of \(holders.count > 1 ? "replicated" : "single") names", default: 0] += 1
            return
        }
        let type = names.replicas[0].disk.hardware.type
        let hasPlace = cluster.servers.contains { server in
            !holders.contains { $0 === server }
                && server.disks.contains { $0.hardware.type == type && !$0.isShortOfSpace }
        }
        guard hasPlace else { return }
        throw Violation(
            invariant: .protection,
            text:
                "volume \(names.id) has \(holders.count) of \(wanted) replicas\n\(cluster.summary)")
    }
}

extension ModelVolume {
    var holdsNames: Bool { CollectionKind(settings.collection).holdsNames }

    /// Whether enough replicas can write; the leader excludes the others at the first change.
    var takesWrites: Bool { replicas.count { !$0.disk.isLow } >= min(2, replicas.count) }
}
