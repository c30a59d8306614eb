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

    @Test(arguments: [
        ("", true), ("none", true), ("a:1", true), ("a:1,gone:4", true), ("gone:4,b:2", false),
        ("alias:2", false),
    ])
    func uselessPeersAreReportedHereAndToTheOthers(flag: String, isUseless: Bool) {
        var subject = Subject(memberOf: [1, 2], PeerList(flag: flag))
        var other = Sample.member(2, of: [1, 2])
        other.peers = ["a:1"]
        for address in ["b:2", "alias:2"] { subject.hear(other, at: address) }
        subject.fail("gone:4")
        #expect(subject.bootstrap.rejoinIssues.count == (isUseless ? 1 : 0))
        #expect(subject.bootstrap.hello(to: 2, dialedAs: "").peers.isEmpty == isUseless)
        other.peers = []
        subject.hear(other, at: "b:2")
        #expect(subject.bootstrap.rejoinIssues.contains { $0.text.hasPrefix("b:2 has none") })
    }

    @Test func aLoneMasterAndAnAliasOfAStoppedOneAreNotReported() {
        #expect(Subject(memberOf: [1]).bootstrap.rejoinIssues.isEmpty)
        var subject = Subject(memberOf: [1, 2], .list(["alias:2"]))
        subject.fail("alias:2")
        #expect(subject.bootstrap.rejoinIssues.isEmpty)
    }
}
