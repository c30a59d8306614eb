import RaftSupport
import Testing

@testable import Raft

@Suite("One entry of -peers for several masters")
struct BootstrapNameTests {
    private func world(_ seed: UInt64, masters: Int) -> BootstrapWorld {
        let world = BootstrapWorld(seed: seed)
        for index in 1...masters {
            world.add(port: 9333, peers: .list([BootstrapWorld.sharedName])).host =
                "10.0.0.\(index)"
        }
        return world
    }

    private func subject(_ peers: [String], names: [String]) -> Subject {
        Subject(.list(peers)) { $0.names = names }
    }

    @Test(arguments: [2, 3, 5])
    func recordsThatAppearOneByOneMakeOneCluster(masters: Int) {
        for seed in 1...3 as ClosedRange<UInt64> {
            let world = world(seed, masters: masters)
            for node in world.nodes {
                world.after(world.random(0...2000)) { world.start(node) }
                world.after(world.random(0...9000)) { world.published.append(node.address) }
            }
            let isDone = world.run(30_000) { world.isOneCluster }
            #expect(isDone, "seed \(seed): \(world.nodes.map { $0.bootstrap?.waiting ?? [] })")
            #expect(world.living.count == 1, "seed \(seed)")
            let recorded = world.living.first?.membership.members.map(\.address).sorted()
            #expect(recorded == world.nodes.map(\.address), "seed \(seed)")
        }
    }

    @Test func behindALoadBalancerNobodyFoundsAClusterButAllJoinOne() {
        for seed in 1...3 as ClosedRange<UInt64> {
            let world = world(seed, masters: 3)
            world.isBalanced = true
            world.published = world.nodes.map(\.address)
            for node in world.nodes { world.start(node) }
            world.run(7000)
            #expect(world.pledges.isEmpty, "seed \(seed)")
            world.kill(world.nodes[0])
            world.nodes[0].peers = .none
            world.start(world.nodes[0])
            let isDone = world.run(30_000) { world.isOneCluster }
            #expect(isDone, "seed \(seed): \(world.nodes.map { $0.bootstrap?.waiting ?? [] })")
            world.run(1000)
            for node in world.nodes {
                for other in world.nodes {
                    #expect(node.bootstrap?.addresses(of: other.id).first == other.address)
                }
            }
        }
    }

    @Test func reachingItselfByASharedNameIsNotBeingAlone() {
        let guess = Advertise(address: "10.0.0.1:1", source: .guessed)
        var subject = Subject(.list(["all:1"]), advertise: guess) { $0.names = ["all:1"] }
        subject.hear(subject.bootstrap.hello(to: nil, dialedAs: ""), at: "all:1")
        subject.bootstrap.resolved("all:1", to: ["10.0.0.1"], now: subject.now)
        subject.run(60_000)
        #expect(subject.pledge == nil && subject.bootstrap.advertise == "10.0.0.1:1")
        #expect(subject.waiting.first?.hasSuffix("-peers=none") == true)
    }

    @Test(arguments: [([], true), (["10.0.0.1"], true), (["10.0.0.1", "10.0.0.2"], false)])
    func itsOwnNameIsAloneUnlessItHasOtherAddresses(hosts: [String], isAlone: Bool) {
        var subject = subject(["a:1"], names: ["a:1"])
        #expect(subject.pledge == nil)
        subject.bootstrap.resolved("a:1", to: hosts, now: subject.now)
        subject.drain()
        #expect((subject.pledge != nil) == isAlone)
    }

    @Test func furtherAddressesOfAListedMasterAreNotWaitedFor() {
        var subject = subject(["a:1", "b:2"], names: ["b:2"])
        subject.bootstrap.resolved("b:2", to: ["10.0.0.2", "10.1.0.2"], now: subject.now)
        subject.hear(Sample.hello(2, .blank, met: [1, 2]), at: "b:2")
        subject.run(6000)
        #expect(subject.pledge?.membership[2]?.address == "b:2")
    }

    @Test func everyAddressOfOneFamilyMustAnswer() {
        var subject = subject(["all:1"], names: ["all:1"])
        let hosts = (1...3).flatMap { ["10.0.0.\($0)", "fd00::\($0)"] }
        subject.bootstrap.resolved("all:1", to: hosts, now: subject.now)
        for address in ["all:1", "10.0.0.1:1"] {
            subject.hear(subject.bootstrap.hello(to: nil, dialedAs: ""), at: address)
        }
        subject.hear(Sample.hello(2, .blank, met: [1, 2]), at: "10.0.0.2:1")
        subject.run(60_000)
        #expect(subject.pledge == nil && subject.waiting.first?.contains("10.0.0.3:1") == true)
        for node in [2, 3] as [NodeID] {
            subject.hear(Sample.hello(node, .blank, met: [1, 2, 3]), at: "10.0.0.\(node):1")
        }
        #expect(subject.pledge?.membership == Sample.membership(1, 2, 3))
    }

    @Test func mastersThatAdvertiseTheSharedNameFoundNothing() {
        var subject = subject(["a:1"], names: ["a:1"])
        subject.bootstrap.resolved("a:1", to: ["10.0.0.1", "10.0.0.2"], now: subject.now)
        subject.hear(subject.bootstrap.hello(to: nil, dialedAs: ""), at: "10.0.0.1:1")
        var twin = Sample.hello(2, .blank, met: [1, 2])
        twin.advertise = "a:1"
        subject.hear(twin, at: "10.0.0.2:1")
        subject.run(6000)
        #expect(subject.pledge == nil && subject.waiting.first?.hasSuffix("with -ip") == true)
    }
}
