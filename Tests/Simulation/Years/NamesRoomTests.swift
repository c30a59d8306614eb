import Model
import Platform
import Testing

@Suite struct NamesRoomTests {
    @Test func namesLeaveFullSSDsForTheDisksOfTheirData() throws {
        var random = SeededGenerator(seed: 1)
        var scenario = Scenario(&random)
        var rule = CollectionRule(name: "s3_pics")
        rule.replication = ReplicaPlacement(stored: 1)
        let users = Scenario.Users(
            name: "s3_pics", replication: ReplicaPlacement(stored: 1), end: .never, lifetime: 0,
            fileSize: 1 << 20, filesPerSecond: 0, rule: rule)
        scenario.users = [users]
        let ssd = Scenario.Disk(type: "ssd", size: 50 * gibibyte, slots: .usual)
        scenario.servers = Scenario.chart.map { $0 + [ssd] }
        let cluster = ModelCluster(scenario, seed: 1, plant: nil)
        _ = cluster.assign(1, for: users)
        let names = try #require(ModelBuckets(cluster: cluster).names(of: users))
        names.add(1000, now: cluster.now)
        #expect(names.replicas.map(\.disk.hardware.type) == ["ssd", "ssd", "ssd"])
        for replica in names.replicas { replica.disk.temporaryBytes = replica.disk.space.usable }
        for _ in 0..<3 {
            cluster.pass(10)
            cluster.settle()
        }
        #expect(names.replicas.map(\.disk.hardware.type) == ["", "", ""])
        #expect(cluster.events["placement"] == 3)
    }
}
