import Testing

@testable import Raft

@Suite("Masters of other clusters, and masters that are reached one way only")
struct BootstrapForeignTests {
    private func member(_ node: NodeID = 1, of voters: [NodeID], _ peers: PeerList) -> Subject {
        let membership = Sample.membership(voters, address: Sample.address)
        let stored = StoredBootstrapState(
            node: node, phase: .member, identity: Sample.identity, membership: membership)
        let own = Sample.address(node)
        var subject = Subject(
            peers, stored, advertise: Advertise(address: own, source: .flags), own: [own])
        subject.core(Sample.status(node, membership, leader: node))
        return subject
    }

    private func foreign(_ node: NodeID, of voters: [NodeID], peers: [String] = []) -> Hello {
        var hello = Sample.member(node, of: voters)
        hello.identity = ClusterIdentity(cluster: Sample.other)
        hello.peers = peers
        return hello
    }

    private func departure(_ subject: Subject) -> Departure? {
        subject.bootstrap.departure(now: subject.now)
    }

    @Test func onlyALoneMasterLeavesForTheClusterOfItsPeer() {
        for voters in [[1], [1, 2, 3]] as [[NodeID]] {
            var subject = member(of: voters, .list(["d:4"]))
            subject.hear(foreign(4, of: [4, 5, 6]), at: "d:4")
            subject.run(1000)
            let expected = Departure(cluster: Sample.other, address: "d:4", isListed: true)
            #expect(departure(subject) == (voters.count == 1 ? expected : nil))
            #expect(subject.bootstrap.peerIssues.map(\.kind) == [.otherCluster])
        }
    }

    @Test func ofTwoLoneMastersOneGoesFirst() {
        let peers = ["a:1", "b:2"]
        var one = member(1, of: [1], .list(peers))
        var two = member(2, of: [2], .list(peers))
        one.hear(foreign(2, of: [2], peers: peers), at: "b:2")
        two.hear(foreign(1, of: [1], peers: peers), at: "a:1")
        one.run(1000)
        two.run(1000)
        #expect(departure(one) == nil && departure(two) != nil)
        // the other has not come: it has allocated something
        one.run(4000)
        #expect(departure(one) != nil)
    }

    @Test func aLoneMasterIsNotJoinedBeforeTheOtherPeersWereTried() {
        let peers = ["a:1", "b:2", "c:3"]
        var subject = Subject(.list(peers))
        subject.hear(foreign(2, of: [2], peers: peers), at: "b:2")
        #expect(subject.bootstrap.phase == .blank)
        var refused = subject
        var silent = subject
        refused.fail("c:3")
        silent.run(3000)
        #expect(refused.bootstrap.phase == .joining && silent.bootstrap.phase == .joining)
        subject.hear(Sample.member(3, of: [3]), at: "c:3")
        subject.run(3000)
        #expect(subject.bootstrap.phase == .blank)
    }

    @Test func aMasterThatIsBeingJoinedStays() {
        var subject = member(of: [1], .list(["d:4"]))
        subject.hear(foreign(4, of: [4]), at: "d:4")
        subject.hear(Sample.hello(2, .joining), at: nil)
        subject.run(20_000)
        #expect(departure(subject) == nil)
    }

    @Test(arguments: [PeerList.absent, .none])
    func aMasterInThePlaceOfAMemberJoinsUnlessItIsToBeAlone(peers: PeerList) {
        var subject = member(of: [1], peers)
        var hello = foreign(5, of: [5, 6])
        hello.members[1].address = "a:1"
        hello.dialedAs = "a:1"
        subject.hear(hello, at: nil)
        #expect(departure(subject)?.address == (peers == .none ? nil : "e:5"))
        #expect(subject.quiets.isEmpty == (peers != .none))
    }

    @Test func theLeaderReportsWhatOnlyAFollowerHasInItsPeers() {
        var follower = member(2, of: [1, 2, 3], .list(["d:4"]))
        follower.hear(foreign(4, of: [4]), at: "d:4")
        var leader = member(1, of: [1, 2, 3], .absent)
        leader.hear(follower.bootstrap.hello(to: 1, dialedAs: ""), at: "b:2")
        #expect(leader.bootstrap.peerIssues.first?.text.contains("b:2 (d:4)") == true)
        follower.fail("d:4")
        leader.hear(follower.bootstrap.hello(to: 1, dialedAs: ""), at: "b:2")
        #expect(leader.bootstrap.peerIssues.isEmpty)
    }

    @Test func bothEndsSayWhenAnAddressCannotBeReached() {
        var subject = member(of: [1, 2, 3], .absent)
        subject.hear(Sample.member(2, of: [1, 2, 3]), at: nil)
        subject.fail("b:2")
        subject.hear(Sample.member(3, of: [1, 2, 3]), at: "c:3")
        subject.run(9000)
        #expect(subject.waiting.isEmpty)
        subject.run(2000)
        #expect(
            subject.bootstrap.peerIssues.map(\.kind) == [.unreachableAddress, .unreachableAddress])
        subject.hear(Sample.member(2, of: [1, 2, 3]), at: "b:2")
        subject.hear(Sample.member(3, of: [1, 2, 3]), at: nil)
        #expect(subject.waiting.isEmpty)
    }

    @Test func noRecoveryIsSuggestedWhileNamesDoNotResolve() {
        var subject = Subject(memberOf: [1, 2, 3])
        subject.fail("b:2", .lookup("no such host"))
        #expect(subject.waiting.first?.hasSuffix("check DNS, network and firewalls") == true)
    }
}
