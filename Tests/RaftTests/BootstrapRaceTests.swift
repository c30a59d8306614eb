import RaftSupport
import Testing

@testable import Raft

@Suite("Masters that start together")
struct BootstrapRaceTests {
    private static let ports = [9333, 9334, 9335]
    private static let peers = PeerList.list(ports.map { "localhost:\($0)" })

    private func three(_ seed: UInt64) -> BootstrapWorld {
        let world = BootstrapWorld(seed: seed)
        for port in Self.ports { world.add(port: port, peers: Self.peers) }
        return world
    }

    /// A disk pledges once; pledges of different clusters never both have a majority.
    private func check(_ world: BootstrapWorld, _ seed: UInt64) {
        for (position, pledge) in world.pledges.enumerated() {
            let earlier = world.pledges[..<position].first { $0.node == pledge.node }
            #expect(earlier == nil, "seed \(seed): \(pledge.node) pledged twice")
        }
        #expect(world.living.count <= 1, "seed \(seed): \(world.living.count) clusters")
    }

    @Test func anyOrderAndDelayMakesOneCluster() {
        for seed in 1...50 as ClosedRange<UInt64> {
            let world = three(seed)
            for node in world.nodes.shuffled(using: &world.generator) {
                world.after(world.random(0...3000)) { world.start(node) }
            }
            world.run(3000)
            let isDone = world.run(2000) { world.isOneCluster }
            #expect(isDone, "seed \(seed): \(world.nodes.map { $0.bootstrap?.waiting ?? [] })")
            check(world, seed)
            #expect(world.clusters.first?.membership.voters.count == 3)
        }
    }

    @Test func crashesAndLossesDelayButNeverFork() {
        for seed in 1...50 as ClosedRange<UInt64> {
            let world = three(seed)
            world.lossPercent = 20
            world.delay = 100
            for _ in 0..<20 {
                let node = world.nodes[Int(world.random(0...2))]
                if node.isUp { world.kill(node) } else { world.start(node) }
                world.run(world.random(1...300))
            }
            world.lossPercent = 0
            for node in world.nodes { world.start(node) }
            let isDone = world.run(20_000) { world.isOneCluster }
            #expect(
                isDone,
                "seed \(seed): \(world.nodes.map { $0.bootstrap?.waiting ?? [$0.ended ?? ""] })")
            check(world, seed)
        }
    }

    @Test func theOneThatMintsMayDieAnywhere() {
        for seed in 1...20 as ClosedRange<UInt64> {
            let world = three(seed)
            for node in world.nodes { world.start(node) }
            guard let minter = world.nodes.min(by: { $0.disk.node < $1.disk.node }) else { return }
            world.run(5000) { !world.pledges.isEmpty }
            world.run(world.random(1...80))
            world.kill(minter)
            world.run(5000)
            check(world, seed)
            world.start(minter)
            #expect(world.run(10_000) { world.isOneCluster }, "seed \(seed)")
            check(world, seed)
        }
    }

    @Test func aWipedDiskComesBackAsAnother() {
        for seed in 1...20 as ClosedRange<UInt64> {
            let world = three(seed)
            for node in world.nodes { world.start(node) }
            #expect(world.run(10_000) { world.isOneCluster }, "seed \(seed)")
            let node = world.nodes[Int(world.random(0...2))]
            world.kill(node)
            world.wipe(node)
            world.run(world.random(10...2000))
            world.start(node)
            #expect(world.run(10_000) { world.isOneCluster }, "seed \(seed): \(node.said)")
            check(world, seed)
            #expect(world.living.first?.membership.members.count == 3, "seed \(seed)")
        }
    }

    @Test func oneByOneEachThroughTheOneBefore() {
        for seed in 1...20 as ClosedRange<UInt64> {
            let world = BootstrapWorld(seed: seed)
            world.add(port: 9333, peers: .absent)
            world.add(port: 9334, peers: .list(["localhost:9333"]))
            world.add(port: 9335, peers: .list(["localhost:9334"]))
            for node in world.nodes.shuffled(using: &world.generator) {
                world.after(world.random(0...2000)) { world.start(node) }
            }
            world.run(2000)
            let isDone = world.run(3000) { world.isOneCluster }
            #expect(isDone, "seed \(seed): \(world.nodes.map { $0.bootstrap?.waiting ?? [] })")
            check(world, seed)
            // and again without peers
            for node in world.nodes { world.kill(node) }
            for node in world.nodes {
                node.peers = .absent
                world.after(world.random(0...2000)) { world.start(node) }
            }
            world.run(2000)
            #expect(world.run(3000) { world.isOneCluster }, "seed \(seed)")
            check(world, seed)
        }
    }

    @Test func theSecondJoinsSoon() {
        let world = BootstrapWorld(seed: 1)
        world.delay = 2
        let first = world.add(port: 9333, peers: .absent)
        let second = world.add(port: 9334, peers: .list(["localhost:9333"]))
        world.start(first)
        world.run(500)
        world.start(second)
        world.run(300) { second.disk.phase == .member }
        #expect(second.disk.phase == .member, "\(second.said)")
        #expect(world.clusters.count == 1)
    }

    @Test func allMovedAtOnceFindEachOther() {
        for seed in 1...20 as ClosedRange<UInt64> {
            let world = three(seed)
            for node in world.nodes { world.start(node) }
            #expect(world.run(10_000) { world.isOneCluster }, "seed \(seed)")
            for node in world.nodes { world.kill(node) }
            let moved = BootstrapWorld(seed: seed)
            moved.clusters = world.clusters
            moved.now = world.now
            let peers = PeerList.list([9343, 9344, 9345].map { "localhost:\($0)" })
            for node in world.nodes {
                let other = moved.add(port: node.port + 10, peers: peers)
                other.disk = node.disk
                other.index = node.index
                other.commit = node.commit
                moved.start(other)
            }
            let isDone = moved.run(15_000) {
                moved.isOneCluster
                    && moved.clusters[0].membership.members.allSatisfy { $0.addressVersion == 1 }
            }
            #expect(isDone, "seed \(seed): \(moved.nodes.map { $0.bootstrap?.waiting ?? [] })")
            #expect(
                moved.clusters[0].membership.members.map(\.address).sorted()
                    == ["localhost:9343", "localhost:9344", "localhost:9345"])
        }
    }

    @Test func twoClustersDoNotMerge() {
        let world = BootstrapWorld(seed: 3)
        let first = world.add(port: 9333, peers: .none)
        let second = world.add(port: 9334, peers: .none)
        world.start(first)
        world.start(second)
        world.run(1000)
        #expect(world.living.count == 2)
        world.kill(second)
        second.peers = .list(["localhost:9333"])
        world.start(second)
        world.run(5000)
        #expect(world.living.allSatisfy { $0.membership.members.count == 1 })
        #expect(
            second.said.contains {
                $0.contains("is in cluster") && $0.contains("this master is in")
            })
    }
}
