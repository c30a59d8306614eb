import Testing

@testable import Raft

@Suite("A master whose peers do not lead to its cluster")
struct BootstrapRejoiningTests {
    private func blank(_ peers: PeerList, recoveryNumber: UInt64 = 0) -> Subject {
        Subject(peers) {
            $0.foundingRefusal = "it has data"
            $0.remembered = RememberedCluster(
                id: Sample.identity.cluster.description, recoveryNumber: recoveryNumber,
                addresses: ["a:1", "b:2", "c:3"])
        }
    }

    private var foreign: Hello {
        var hello = Sample.member(4, of: [4, 5])
        hello.identity = ClusterIdentity(cluster: Sample.other)
        return hello
    }

    @Test(arguments: [
        PeerList.absent, .none, .list(["a:1"]), .list(["a:1", "d:4"]), .list(["d:4"]),
    ])
    func itJoinsThroughARememberedAddress(peers: PeerList) {
        var subject = blank(peers)
        subject.run(10_000)
        #expect(subject.stops.isEmpty && subject.pledge == nil)
        subject.hear(Sample.member(3, of: [2, 3], leader: 3), at: "c:3")
        #expect(subject.bootstrap.identity == Sample.identity && subject.joins.count == 1)
    }

    @Test func itJoinsThroughAMemberThatDialsIt() {
        var subject = blank(.absent)
        subject.hear(Sample.member(5, of: [5, 6], leader: 5), at: nil)
        #expect(subject.bootstrap.phase == .joining)
        #expect(subject.bootstrap.dialTargets.contains("e:5"))
    }

    @Test func itWaitsBesideForeignStaleAndEmptyMasters() {
        for hello in [
            foreign, Sample.member(2, of: [2, 3]), Sample.hello(2, .blank, met: [1, 2]),
        ] {
            let isStale = hello.identity == Sample.identity
            var subject = blank(.absent, recoveryNumber: isStale ? .max : 0)
            subject.hear(hello, at: "b:2")
            subject.hear(hello, at: nil)
            subject.run(10_000)
            #expect(subject.bootstrap.phase == .blank && subject.stops.isEmpty)
            #expect(subject.waiting.contains { $0.contains("b:2 (not a current member)") })
        }
    }

    @Test func withoutVolumesItFollowsItsPeersToAnotherCluster() {
        var subject = blank(.list(["d:4"]))
        subject.hear(Sample.member(2, of: [2, 3]), at: "b:2")
        subject.hear(foreign, at: "d:4")
        #expect(subject.bootstrap.identity == foreign.identity)
    }
}
