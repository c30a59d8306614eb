import Raft
import Testing

/// One test for each row of the start table, with what it says.
@Suite("Starting with an empty directory")
struct BootstrapBlankTests {
    private let me = "0000000000000001"

    @Test(arguments: [PeerList.absent, .none, .list(["a:1"]), .list(["A:1"])])
    func aloneMakesAClusterAtOnce(peers: PeerList) {
        let subject = Subject(peers)
        #expect(subject.pledge?.membership == Sample.membership(1))
        #expect(subject.has(.startCore(ClusterIdentity(cluster: Sample.fresh))))
        #expect(
            subject.texts.contains(
                "new cluster \(Sample.fresh): this master \(me) (a:1) is its only member; add "
                    + "others with -peers=a:1"))
        #expect(subject.bootstrap.dialTargets.isEmpty)
    }

    @Test func aMemberAmongThePeersIsJoined() {
        var subject = Subject(.list(["a:1", "b:2", "c:3"]))
        #expect(subject.bootstrap.dialTargets == ["b:2", "c:3"])
        subject.hear(Sample.member(2, of: [2, 3], leader: 3), at: "b:2")
        #expect(
            subject.texts.contains(
                "found cluster \(Sample.cluster) at b:2, leader c:3; joining"))
        #expect(subject.has(.persistJoining(Sample.identity, via: ["b:2"])))
        #expect(subject.has(.startCore(Sample.identity)))
        #expect(subject.joins == ["b:2"])
        #expect(subject.pledge == nil)
    }

    @Test func theOthersAreRememberedIfTheOneThatWasFoundIsLost() {
        var subject = Subject(.list(["b:2"]))
        subject.hear(Sample.member(2, of: [2, 3], leader: 3), at: "b:2")
        let others = [2, 3].map { AddressHint(node: $0, address: Sample.address($0)) }
        #expect(subject.has(.persistHints(others)))
        #expect(subject.bootstrap.dialTargets == ["b:2", "c:3"])
    }

    @Test func aMemberIsJoinedEvenWhenAllOthersAreBlank() {
        var subject = Subject(.list(["a:1", "b:2", "c:3"]))
        subject.hear(Sample.hello(2, .blank, met: [1, 2, 3]), at: "b:2")
        subject.hear(Sample.member(3, of: [3]), at: "c:3")
        #expect(subject.pledge == nil)
        #expect(subject.joins == ["c:3"])
    }

    @Test func allBlankWithEqualSetsMakeACluster() {
        var subject = Subject(.list(["a:1", "b:2", "c:3"]))
        subject.hear(Sample.hello(2, .blank, met: [2]), at: "b:2")
        subject.hear(Sample.hello(3, .blank, met: [2, 3]), at: "c:3")
        #expect(subject.pledge == nil)
        #expect(subject.bootstrap.hello(to: nil, dialedAs: "").met == [1, 2, 3])
        subject.hear(Sample.hello(2, .blank, met: [1, 2, 3]), at: "b:2")
        #expect(subject.pledge == nil)
        subject.hear(Sample.hello(3, .blank, met: [1, 2, 3]), at: "c:3")
        let genesis = subject.pledge
        #expect(genesis?.membership == Sample.membership(1, 2, 3))
        #expect(subject.bootstrap.hello(to: nil, dialedAs: "").genesis == genesis)
        guard let genesis else { return }
        var status = Sample.status(1, genesis.membership, leader: nil, commit: 1)
        status.identity = genesis.identity
        subject.core(status)
        #expect(!subject.has(.persistMember))
        status.leader = 2
        status.commit = 2
        subject.core(status)
        #expect(subject.has(.persistMember))
        #expect(subject.texts.contains("formed new cluster \(Sample.fresh) with 3 masters"))
    }

    @Test func onlyTheSmallestIdMakesIt() {
        var subject = Subject(.list(["e:5", "b:2"]), StoredBootstrapState(node: 5), own: ["e:5"])
        subject.hear(Sample.hello(2, .blank, met: [2, 5]), at: "b:2")
        subject.run(20_000)
        #expect(subject.pledge == nil)
        var offer = Sample.hello(2, .pledged, met: [2, 5])
        let genesis = Genesis(identity: Sample.identity, membership: Sample.membership(2, 5))
        offer.genesis = genesis
        subject.hear(offer, at: "b:2")
        #expect(subject.pledge == genesis)
        // a second offer finds it taken
        let second = Genesis(
            identity: ClusterIdentity(cluster: Sample.other), membership: Sample.membership(2, 5))
        offer.genesis = second
        offer.identity = second.identity
        subject.hear(offer, at: "b:2")
        let pledges = subject.actions.filter {
            if case .persistPledge = $0 { true } else { false }
        }
        #expect(pledges.count == 1)
    }

    @Test func nothingIsClaimedBeforeItIsDurable() {
        var subject = Subject(.list(["a:1", "b:2"]))
        subject.isDiskFast = false
        subject.hear(Sample.hello(2, .blank, met: [1, 2]), at: "b:2")
        #expect(subject.pledge != nil)
        let hello = subject.bootstrap.hello(to: 2, dialedAs: "b:2")
        #expect(hello.phase == .blank && hello.genesis == nil && hello.identity == nil)
        // not even a cluster found meanwhile changes the choice
        subject.hear(Sample.member(2, of: [2]), at: "b:2")
        #expect(subject.joins.isEmpty)
        subject.bootstrap.persisted(.pledge, now: subject.now)
        #expect(subject.bootstrap.hello(to: 2, dialedAs: "b:2").genesis == subject.pledge)
    }

    @Test func oneMissingIsWaitedFor() {
        var subject = Subject(.list(["a:1", "b:2", "c:3"]))
        subject.hear(Sample.hello(2, .blank, met: [1, 2]), at: "b:2")
        subject.fail("c:3")
        subject.run(12_000)
        let text =
            "waiting to form a new cluster: 2/3 responded; missing c:3 (refused). If permanently "
            + "lost, remove it from -peers and restart"
        #expect(subject.waiting == [text])
        #expect(subject.texts.filter { $0 == text }.count == 3)
        #expect(subject.said.last?.isWaiting == true)
        #expect(subject.pledge == nil)
    }

    @Test func listsThatDifferAreNamed() {
        var subject = Subject(.list(["a:1", "b:2", "c:3"]))
        var second = Sample.hello(2, .blank, met: [1, 2])
        second.peers = ["a:1", "b:2"]
        subject.hear(second, at: "b:2")
        var third = Sample.hello(3, .blank, met: [1, 2, 3])
        third.peers = ["a:1", "b:2", "c:3"]
        subject.hear(third, at: "c:3")
        subject.run(6000)
        #expect(
            subject.waiting == ["-peers differ: this master has a:1, b:2, c:3, b:2 has a:1, b:2"])
        #expect(subject.pledge == nil)
    }

    @Test func notListedItJoinsAMemberOfAnyRole() {
        var subject = Subject(.list(["b:2"]))
        subject.hear(Sample.member(2, of: [2, 3], leader: 3), at: "b:2")
        #expect(subject.joins == ["b:2"])
    }

    @Test func notListedWithOnlyBlankOnesItWaits() {
        var subject = Subject(.list(["b:2"]))
        subject.hear(Sample.hello(2, .blank, met: []), at: "b:2")
        subject.run(2000)
        let text =
            "b:2 is also waiting. Start exactly one master without -peers, or give every master the "
            + "full list"
        #expect(subject.waiting == [text])
        #expect(subject.texts.contains(text))
        #expect(subject.pledge == nil)
        #expect(subject.bootstrap.hello(to: nil, dialedAs: "").met == [2])
    }

    @Test func notListedWithNobodyThereItWaits() {
        var subject = Subject(.list(["b:2"]))
        subject.fail("b:2")
        subject.run(11_500)
        let text =
            "cannot reach b:2 (refused); retrying. For a NEW cluster omit -peers or include this "
            + "master's address a:1"
        #expect(subject.waiting == [text])
        #expect(subject.texts.filter { $0 == text }.count == 3)
        // One that answers is no reason for a second cluster.
        subject.fail("b:2", .rejected("you are unknown"))
        #expect(
            subject.waiting == ["b:2 rejects this master; retrying; remote error: you are unknown"])
    }

    @Test func twoClustersAmongThePeersAreNotMixed() {
        var subject = Subject(.list(["b:2", "c:3"]))
        subject.isDiskFast = false
        var foreign = Sample.member(3, of: [3])
        foreign.identity = ClusterIdentity(cluster: Sample.other)
        subject.hear(Sample.hello(2, .blank), at: "b:2")
        var both = subject
        both.hear(foreign, at: "c:3")
        #expect(both.has(.persistJoining(ClusterIdentity(cluster: Sample.other), via: ["c:3"])))
        // both seen before anything was chosen: a pledge is under way meanwhile
        var late = Subject(.list(["b:2", "c:3"]))
        late.hear(Sample.hello(2, .joining), at: "b:2")
        #expect(late.waiting.contains { $0.hasPrefix("b:2 is joining cluster") })
        #expect(late.joins.isEmpty)
    }

    @Test func blankNodeThatWasAddedJoins() {
        var subject = Subject(.list(["b:2"]))
        subject.fail("b:2")
        subject.hear(Sample.member(7, of: [1, 7], leader: 7), at: nil)
        #expect(subject.has(.persistJoining(Sample.identity, via: [Sample.address(7)])))
    }
}
