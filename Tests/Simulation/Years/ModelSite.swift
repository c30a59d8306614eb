import Model
import Platform
import Testing

@testable import Master

/// A cluster with one busy collection, of files of 1 MiB.
struct ModelSite {
    let cluster: ModelCluster
    let users: Scenario.Users

    /// A second collection, whose files stay on SSDs.
    static var pinned: Scenario.Users {
        var rule = CollectionRule(name: "pinned")
        rule.diskType = "ssd"
        return Scenario.Users(
            name: "pinned", replication: .single, end: .never, lifetime: 0, fileSize: 1 << 20,
            filesPerSecond: 0, rule: rule)
    }

    init(
        _ servers: [[(type: String, gibibytes: UInt64)]], slots: Scenario.Slots = .usual,
        replication: UInt8 = 0, ttlDays: UInt64 = 0, plant: Plant? = nil,
        rule fields: KeyValuePairs<CollectionRule.Field, String> = [:]
    ) throws {
        var random = SeededGenerator(seed: 1)
        var rule = CollectionRule(name: "c")
        for (field, text) in fields { try rule.set(field, to: text) }
        users = Scenario.Users(
            name: "c", replication: ReplicaPlacement(stored: replication),
            end: ttlDays > 0 ? .volumeTTL : .never, lifetime: ttlDays * day, fileSize: 1 << 20,
            filesPerSecond: 0, rule: rule)
        var scenario = Scenario(&random)
        scenario.users = [users, Self.pinned]
        scenario.servers = servers.map { disks in
            disks.map { .init(type: $0.type, size: $0.gibibytes * gibibyte, slots: slots) }
        }
        cluster = ModelCluster(scenario, seed: 1, plant: plant)
    }

    @discardableResult
    func upload(_ files: UInt64) throws -> ModelVolume {
        guard case .assigned(let assigned) = cluster.assign(files, for: users) else {
            throw Violation(invariant: .room, text: cluster.summary)
        }
        let volume = try #require(cluster.volumes[assigned.fid.volume])
        volume.add(files, now: cluster.now)
        cluster.sendHeartbeats()
        return volume
    }

    func delete(_ share: Double, in volume: ModelVolume) {
        var random = SeededGenerator(seed: 1)
        volume.delete(share: share, now: cluster.now, &random)
        cluster.sendHeartbeats()
    }

    func wait(_ seconds: UInt64) {
        cluster.pass(seconds)
        cluster.settle()
    }
}
