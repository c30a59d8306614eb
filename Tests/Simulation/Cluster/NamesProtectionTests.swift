import Allocation
import Model
import ReplicaControl
import Testing

@testable import Cluster

/// The names of a bucket follow the protection of its data; the years' simulation has the planted bug.
@Suite(.serialized) struct NamesProtectionTests {
    @Test(arguments: [
        (0, [0]), (1, [2, 11, 1]), (2, [2]), (10, [20, 11, 10]), (11, [11]),
        (100, [200, 110, 101, 100]),
    ])
    func newNamesGetAThirdReplica(data: Int, names: [Int]) {
        let need = NamesProtection(forData: ReplicaPlacement(stored: UInt8(data)))
        #expect(need.initialSettings.map { Int($0.stored) } == names)
    }

    @Test func namesFollowTheirDataAndKeepTheirSettingInAnOutage() {
        BucketScript.play(replication: 0) { run in
            let world = run.world
            let name = Array("object".utf8)
            try run.perform { try await $0.put(name) }
            let volumes = world.register.catalog.buckets[BucketRun.buckets[0]]
            let names = try #require(volumes.names.first)
            let data = try #require(volumes.data.first)
            let holders = world.holders(of: names) + world.holders(of: data)
            let late = world.machines[try #require((0..<3).first { !holders.contains($0) })]
            late.stop()
            try world.run(for: second)
            try world.perform(.setReplication(ReplicaPlacement(stored: 1)), for: data)
            try run.perform { try await $0.put(name) }
            try world.waitForSetting(1, of: names)
            late.start()
            try world.waitForSetting(2, of: names)
            try world.perform(.setReplication(.single), for: names)
            try world.expect(world.holders(of: names).count == 3, "the replicas to stay")
            late.stop()
            try world.run(for: 10 * second)
            try run.perform { try await $0.put(name) }
            try world.expect(world.setting(of: names) == 2, "the setting to stay")
            late.start()
            try world.waitForSetting(2, of: names)
            try run.perform { _ = try await $0.get(name) }
        }
    }
}

extension World {
    fileprivate func setting(of id: VolumeID) -> UInt8? { leader?.catalog[id]?.replication.stored }

    fileprivate func waitForSetting(_ wanted: UInt8, of id: VolumeID, line: Int = #line) throws {
        try wait(for: "replication \(wanted)", line: line) {
            setting(of: id) == wanted && problem(of: id) == nil
        }
    }
}
