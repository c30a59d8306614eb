import Cluster
import Model
import Platform
import Testing

@testable import Master

@Suite struct PlacementTests {
    private typealias Candidate = PlacementCandidate

    /// Whether any choice fits, by trying every server as the first.
    private static func isPossible(_ servers: [PlacementCandidate], _ want: ReplicaPlacement)
        -> Bool
    {
        let free = servers.filter { $0.free > 0 }
        return free.contains { first in
            let center = free.filter { $0.dataCenter == first.dataCenter }
            let rack = center.filter { $0.rack == first.rack }
            let racks = Set(center.map(\.rack)).subtracting([first.rack])
            let centers = Set(free.map(\.dataCenter)).subtracting([first.dataCenter])
            return rack.count > Int(want.sameRack) && racks.count >= Int(want.otherRacks)
                && centers.count >= Int(want.otherDataCenters)
        }
    }

    /// What is wrong with a choice; `nil` when it fits.
    private static func fault(
        _ chosen: [ServerKey], _ servers: [PlacementCandidate], _ want: ReplicaPlacement
    ) -> String? {
        let holders = chosen.compactMap { key in servers.first { $0.key == key } }
        guard holders.count == want.copies, Set(chosen).count == want.copies else {
            return "\(chosen.count) servers"
        }
        guard holders.allSatisfy({ $0.free > 0 }) else { return "a full server" }
        let first = holders[0]
        let center = holders.filter { $0.dataCenter == first.dataCenter }
        let rack = center.filter { $0.rack == first.rack }
        guard rack.count == Int(want.sameRack) + 1 else { return "\(rack.count) in the rack" }
        guard Set(center.map(\.rack)).count == Int(want.otherRacks) + 1,
            center.count == rack.count + Int(want.otherRacks)
        else { return "racks" }
        guard Set(holders.map(\.dataCenter)).count == Int(want.otherDataCenters) + 1 else {
            return "data centers"
        }
        return nil
    }

    /// The places are servers, racks or data centers; those that report no space are left to chance.
    @Test(arguments: [1, 10, 100] as [UInt8], [true, false])
    func replicatedVolumesUseAllSpaceOfUnequalPlaces(_ stored: UInt8, isReported: Bool) {
        var stranded = 0
        for seed in UInt64(1)...50 {
            var random = SeededGenerator(seed: seed)
            var rooms = [9, 5, 4, 4].shuffled(using: &random)
            let servers = rooms.enumerated().map { number, room in
                Candidate(
                    key: ServerKey(number), url: "s\(number)",
                    dataCenter: stored == 100 ? "d\(number)" : "d",
                    rack: stored == 10 ? "r\(number)" : "r", free: room,
                    room: isReported ? Double(room) : nil)
            }
            var placement = Placement(servers, replication: ReplicaPlacement(stored: stored))
            while let chosen = try? placement.choose(random: &random) {
                placement.take(chosen)
                for key in chosen { rooms[Int(key)] -= 1 }
            }
            if rooms != [0, 0, 0, 0] { stranded += 1 }
        }
        #expect((stranded == 0) == isReported)
    }

    @Test(arguments: [0, 1, 10, 100] as [UInt8])
    func aSmallDiskGetsFewVolumesDespiteEqualSlots(_ stored: UInt8) throws {
        let servers = [10, 100, 100, 100].enumerated().map { number, room in
            Candidate(
                key: ServerKey(number), url: "s\(number)",
                dataCenter: stored == 100 ? "d\(number)" : "d",
                rack: stored == 10 ? "r\(number)" : "r", free: 200, room: Double(room))
        }
        let placement = Placement(servers, replication: ReplicaPlacement(stored: stored))
        var random = SeededGenerator(seed: 1)
        let chosen = try (0..<1000).flatMap { _ in try placement.choose(random: &random) }
        #expect((1...6).contains(chosen.count { $0 == 0 } * 100 / chosen.count))
    }

    private static func randomServers(_ random: inout SeededGenerator) -> [PlacementCandidate] {
        var servers: [PlacementCandidate] = []
        for center in 0..<Int.random(in: 1...4, using: &random) {
            for rack in 0..<Int.random(in: 1...4, using: &random) {
                for _ in 0..<Int.random(in: 0...4, using: &random) {
                    servers.append(
                        PlacementCandidate(
                            key: servers.count, url: "s\(servers.count)",
                            dataCenter: "dc\(center)", rack: "r\(rack)",
                            free: max(0, Int.random(in: -2...3, using: &random))))
                }
            }
        }
        return servers.shuffled(using: &random)
    }

    @Test func randomTopologiesHoldTheRuleOrAreRefusedRightly() throws {
        var system = SystemRandomNumberGenerator()
        let seed = system.next()
        var random = SeededGenerator(seed: seed)
        var placed = 0
        var refused = 0
        for round in 0..<1000 {
            let servers = PlacementTests.randomServers(&random)
            for digits in 0..<27 {
                let text = "\(digits / 9)\(digits / 3 % 3)\(digits % 3)"
                let want = try ReplicaPlacement(parsing: text)
                let place = "seed \(seed), round \(round), \(text)"
                let possible = PlacementTests.isPossible(servers, want)
                do {
                    let chosen = try Placement(servers, replication: want).choose(random: &random)
                    let fault = PlacementTests.fault(chosen, servers, want)
                    #expect(possible && fault == nil, "\(place): \(fault ?? "not possible")")
                    placed += 1
                } catch {
                    #expect(!possible, "\(place): \(error)")
                    refused += 1
                }
            }
        }
        #expect(placed > 1000 && refused > 1000, "seed \(seed)")
    }

    /// `Placement`, `ReplicaPlacement.fit` and `ReplicaPlacement.allows` each implement the `xyz` rule.
    @Test(arguments: UInt64(1)...4) func theThreePlacementRulesAgree(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        var placed = 0
        var refused = 0
        for round in 0..<50 {
            let servers = PlacementTests.randomServers(&random).filter { $0.free > 0 }
            for digits in 0..<27 {
                let rule = try ReplicaPlacement(
                    parsing: "\(digits / 9)\(digits / 3 % 3)\(digits % 3)")
                let context: Comment = "round \(round), replication \(rule)"
                func fit(_ servers: [Candidate]) -> Int {
                    rule.fit(servers.map { Location(dataCenter: $0.dataCenter, rack: $0.rack) })
                }
                func allows(_ servers: [Candidate]) -> Bool {
                    rule.allows(servers.map { ($0.dataCenter, $0.rack) })
                }
                let size = Int.random(in: 1...rule.copies + 1, using: &random)
                let sample = Array(servers.shuffled(using: &random).prefix(size))
                for pool in [servers, sample] where !pool.isEmpty {
                    // A set of replicas is allowed exactly if each one fills a place.
                    #expect(allows(pool) == (fit(pool) == pool.count), context)
                    // Placement succeeds exactly if the servers can fill all places.
                    let keys = try? Placement(pool, replication: rule).choose(random: &random)
                    #expect((keys != nil) == (fit(pool) == rule.copies), context)
                    guard let keys else {
                        refused += 1
                        continue
                    }
                    let chosen = pool.filter { keys.contains($0.key) }
                    #expect(allows(chosen) && fit(chosen) == rule.copies, context)
                    placed += 1
                }
            }
        }
        #expect(placed > 100 && refused > 100)
    }

    @Test func replicasOfOneRackGoToDifferentHosts() throws {
        var random = SeededGenerator(seed: 1)
        let servers = (0..<6).map {
            Candidate(
                key: $0, url: "\($0)", dataCenter: "d", rack: "r", free: 5, host: $0 < 5 ? "a" : "b"
            )
        }
        for round in 0..<100 {
            let setting = ReplicaPlacement(stored: UInt8(1 + round % 3))
            let chosen = try Placement(servers, replication: setting).choose(random: &random)
            #expect(chosen.contains(5) && Set(chosen).count == setting.copies)
        }
    }

    @Test func freeSlotsAreWeights() throws {
        var random = SeededGenerator(seed: 1)
        let servers = [
            Candidate(key: 1, url: "a", dataCenter: "d", rack: "r", free: 1),
            Candidate(key: 2, url: "b", dataCenter: "d", rack: "q", free: 3),
        ]
        var second = 0
        for _ in 0..<4000
        where try Placement(servers, replication: .single).choose(random: &random) == [2] {
            second += 1
        }
        #expect((2850...3150).contains(second), "\(second) of 4000, expected about 3000")
    }

    @Test func aGrowthGoesToAllServers() throws {
        var random = SeededGenerator(seed: 1)
        let servers = (1...4).map {
            Candidate(key: $0, url: "s\($0)", dataCenter: "d", rack: "r", free: 8)
        }
        var missed = 0
        for _ in 0..<1000 {
            var placement = Placement(servers, replication: .single)
            var used: Set<ServerKey> = []
            for _ in 0..<7 {
                let chosen = try placement.choose(random: &random)
                placement.take(chosen)
                used.formUnion(chosen)
            }
            if used.count < 4 { missed += 1 }
        }
        // one in two would miss a server if all choices were alike
        #expect(missed < 50, "\(missed) of 1000 growths missed a server")
    }

    @Test func whereaboutsBindTheFirstCopy() throws {
        var random = SeededGenerator(seed: 1)
        let servers = [
            Candidate(key: 1, url: "a", dataCenter: "d1", rack: "r", free: 9),
            Candidate(key: 2, url: "b", dataCenter: "d2", rack: "r", free: 1),
            Candidate(key: 3, url: "c", dataCenter: "d2", rack: "q", free: 1, isNamed: true),
        ]
        func first(_ constraint: PlacementConstraint, _ text: String = "000") throws -> ServerKey? {
            try Placement(
                servers, replication: ReplicaPlacement(parsing: text), constraint: constraint
            ).choose(random: &random).first
        }
        #expect(try first(PlacementConstraint(dataCenter: "d2", rack: "r")) == 2)
        #expect(try first(PlacementConstraint(node: "c")) == 3)
        #expect(try first(PlacementConstraint(dataCenter: "d1"), "100") == 1)
    }

    private func refusal(
        _ servers: [PlacementCandidate], _ text: String,
        _ constraint: PlacementConstraint = PlacementConstraint()
    ) throws -> String {
        var random = SeededGenerator(seed: 1)
        do {
            let chosen = try Placement(
                servers, replication: ReplicaPlacement(parsing: text), constraint: constraint
            ).choose(random: &random)
            return "chose \(chosen)"
        } catch let error as PlacementRefusal {
            return error.description
        }
    }

    @Test func refusalsSayWhy() throws {
        let one = [Candidate(key: 1, url: "a", dataCenter: "d", rack: "r", free: 5)]
        let head = "No matching data node found! \n"
        let tail = "\na has room for 5"
        #expect(try refusal(one, "010") == head + "d:Only has 1 racks, not enough for 2." + tail)
        #expect(
            try refusal(one, "001") == head + "r:Only has 1 data nodes, not enough for 2." + tail)
        #expect(
            try refusal(one, "100")
                == head + "d:Only 0 other data centers with a slot, not enough for 1." + tail)
        #expect(
            try refusal(one, "000", PlacementConstraint(dataCenter: "x"))
                == head + "d:Not matching preferred data center:x" + tail)
        #expect(
            try refusal(one, "000", PlacementConstraint(rack: "x"))
                == head + "r:Not matching preferred rack:x" + tail)
        #expect(
            try refusal(one, "000", PlacementConstraint(node: "x"))
                == head + "r:Not matching preferred data node:x" + tail)
        let full = [
            Candidate(key: 1, url: "a", dataCenter: "d", rack: "r", free: 0, state: "a is full")
        ]
        #expect(try refusal(full, "000") == head + "d:Free:0 < Expected:1\na is full")
        #expect(try refusal([], "000") == head)
    }
}
