import Raft
import Testing

@Suite("Starting with a directory that has a past")
struct BootstrapRestartTests {
    private let me = "0000000000000001"

    @Test func aLostLogStopsTheStart() {
        let subject = Subject(
            .absent,
            StoredBootstrapState(
                node: 1, phase: .member, identity: Sample.identity, isLogLost: true))
        let text =
            "node \(me) of cluster \(Sample.cluster) lost its log (wiped or not mounted?). Not "
            + "starting a new cluster. First check -mdir and its mount. \(LostStateAdvice.text)"
        #expect(subject.actions == [.stop(code: 78, message: text)])
        #expect(subject.bootstrap.isEnded)
    }

    @Test func aPledgeIsResumed() {
        let genesis = Genesis(identity: Sample.identity, membership: Sample.membership(1, 2, 3))
        var subject = Subject(
            .list(["a:1", "b:2", "c:3"]),
            StoredBootstrapState(
                node: 1, phase: .pledged, identity: Sample.identity, genesis: genesis,
                membership: genesis.membership))
        #expect(subject.has(.startCore(Sample.identity)))
        #expect(subject.bootstrap.hello(to: nil, dialedAs: "").genesis == genesis)
        subject.fail("b:2")
        subject.fail("c:3")
        subject.run(6500)
        let text =
            "waiting for 0000000000000002, 0000000000000003; if their data is lost, run weed raft "
            + "reset here"
        #expect(subject.waiting == [text])
        #expect(subject.texts.filter { $0 == text }.count == 2)
        // blank ones that are no members of it change nothing
        subject.hear(Sample.hello(8, .blank, met: [1, 8, 9]), at: "b:2")
        subject.hear(Sample.hello(9, .blank, met: [1, 8, 9]), at: "c:3")
        #expect(subject.pledge == nil)
        #expect(subject.waiting == [text])
    }

    @Test func aJoinIsResumed() {
        var subject = Subject(
            .absent,
            StoredBootstrapState(
                node: 1, phase: .joining, identity: Sample.identity, joiningVia: ["b:2"]))
        #expect(subject.bootstrap.dialTargets == ["b:2"])
        subject.fail("b:2")
        subject.run(1500)
        #expect(
            subject.waiting == [
                "waiting for b:2 (refused) of cluster \(Sample.cluster); if their data is lost, run "
                    + "weed raft reset here"
            ])
        var foreign = Sample.member(2, of: [2])
        foreign.identity = ClusterIdentity(cluster: Sample.other)
        subject.hear(foreign, at: "b:2")
        #expect(subject.joins.isEmpty)
        #expect(
            subject.waiting.contains(
                "b:2 is in cluster \(Sample.other), this master is in \(Sample.cluster)"))
        subject.hear(Sample.member(2, of: [2]), at: "b:2")
        #expect(subject.joins == ["b:2"])
    }

    @Test func aMemberResumesWithoutPeers() {
        var subject = Subject(memberOf: [1, 2, 3])
        #expect(subject.has(.startCore(Sample.identity)))
        #expect(
            subject.texts.contains(
                "resuming cluster \(Sample.cluster) as \(me) (a:1), members from mdir: \(me) (a:1), "
                    + "0000000000000002 (b:2), 0000000000000003 (c:3)"))
        subject.run(100)
        #expect(subject.bootstrap.dialTargets == ["b:2", "c:3"])
    }

    @Test func peersAreHintsNotMembership() {
        var subject = Subject(memberOf: [1, 2], .list(["a:1", "b:2", "d:4"]))
        subject.core(Sample.status(1, Sample.membership(1, 2), leader: 2))
        #expect(subject.bootstrap.dialTargets == ["b:2", "d:4"])
        subject.hear(Sample.member(2, of: [1, 2]), at: "b:2")
        subject.hear(Sample.hello(4, .blank), at: "d:4")
        subject.run(3000)
        #expect(subject.texts.contains("d:4 is not a member; use weed raft add"))
        #expect(!subject.texts.contains { $0.hasPrefix("b:2 is not a member") })
        #expect(subject.pledge == nil)
        #expect(subject.bootstrap.hello(to: nil, dialedAs: "").members.map(\.id) == [1, 2])
    }

    @Test func noPeersWithSeveralMembersWarns() {
        let subject = Subject(memberOf: [1, 2, 3], .none)
        #expect(subject.has(.startCore(Sample.identity)))
        let line = subject.said.first { $0.severity == .warning }
        #expect(line?.text.contains("weed help raft recover") == true)
        #expect(line?.text.contains("has 3 members") == true)
        #expect(!Subject(memberOf: [1], .none).said.contains { $0.severity == .warning })
    }

    @Test func aForeignClusterIsIgnored() {
        var subject = Subject(memberOf: [1, 2, 3], .list(["d:4"]))
        var foreign = Sample.member(4, of: [4])
        foreign.identity = ClusterIdentity(cluster: Sample.other)
        subject.hear(foreign, at: "d:4")
        subject.run(2000)
        let text = "d:4 is in cluster \(Sample.other), this master is in \(Sample.cluster)"
        #expect(subject.texts.contains(text))
        #expect(!subject.bootstrap.isEnded)
        #expect(subject.joins.isEmpty && subject.pledge == nil)
    }

    @Test func tooFewAreNoQuorum() {
        var subject = Subject(memberOf: [1, 2, 3])
        subject.run(50)
        subject.fail("b:2")
        subject.hear(Sample.member(3, of: [1, 2, 3]), at: "c:3")
        #expect(subject.waiting == ["no leader yet: 2/3 reachable"])
        subject.fail("c:3", .other("timed out"))
        #expect(
            subject.waiting == [
                "no quorum: 1/3 reachable (b:2: refused, c:3: timed out). Start them, and check DNS, "
                    + "network and firewalls. Only if most of their directories are permanently "
                    + "lost, see weed help raft recover, which can lose recent changes"
            ])
        subject.run(6500)
        #expect(subject.texts.filter { $0.hasPrefix("no quorum: 1/3") }.count == 2)
        subject.core(Sample.status(1, Sample.membership(1, 2, 3), leader: 3))
        #expect(subject.waiting.isEmpty)
    }

    @Test func aMasterThatHasMovedAdvisesNewPeersFirst() throws {
        var subject = Subject(
            .absent,
            StoredBootstrapState(
                node: 1, phase: .member, identity: Sample.identity,
                membership: Sample.membership([1, 2, 3], address: { "old:\($0)" })))
        subject.run(50)
        for address in ["old:2", "old:3"] { subject.fail(address) }
        let line = try #require(subject.waiting.first)
        #expect(
            line.contains(
                "refused). This master has moved from old:1 to a:1. If the others have moved too, "
                    + "restart it with -peers=<the new addresses>"))
    }

    @Test func aRemovedMemberIdles() {
        var subject = Subject(memberOf: [1, 2, 3])
        subject.run(50)
        var hello = Sample.member(2, of: [2, 3], leader: 2)
        hello.removedYouAt = 42
        hello.term = 3
        // older than this node's joining, or of a deposed leader
        var joined = subject
        joined.core(Sample.status(1, Sample.membership(1, 2, 3), leader: 2, commit: 42))
        joined.hear(hello, at: "b:2")
        #expect(joined.quiets.isEmpty)
        subject.core(Sample.status(1, Sample.membership(1, 2, 3), leader: nil, commit: 41))
        hello.term = 2
        subject.hear(hello, at: "b:2")
        #expect(subject.quiets.isEmpty)
        hello.term = 3
        subject.hear(hello, at: "b:2")
        let text = "removed from the cluster at index 42; run weed raft reset to reuse -mdir"
        #expect(subject.quiets == [text])
        #expect(subject.has(.persistRemoved(42)))
        #expect(subject.waiting == [text])
        #expect(subject.bootstrap.hello(to: nil, dialedAs: "").phase == .removed)
        #expect(subject.bootstrap.dialTargets.isEmpty)
        let again = Subject(
            .list(["b:2"]),
            StoredBootstrapState(node: 1, phase: .removed, identity: Sample.identity, removedAt: 42)
        )
        #expect(again.quiets == [text])
        #expect(!again.has(.startCore(Sample.identity)))
    }

    @Test func aJoiningMasterIgnoresAnEarlierRemoval() {
        var subject = Subject(
            .list(["b:2"]),
            StoredBootstrapState(
                node: 1, phase: .joining, identity: Sample.identity, joiningVia: ["b:2"]))
        var leader = Sample.member(2, of: [2, 3], leader: 2)
        leader.term = 3
        subject.hear(leader, at: "b:2")
        #expect(subject.joins == ["b:2"])
        // what it was removed from it reads in its own log, and of its return not yet
        var status = Sample.status(1, Sample.membership(1, 2, 3), leader: nil)
        status.removedAt = 7
        subject.core(status)
        subject.bootstrap.handleJoinResponse(.accepted, from: "b:2", now: subject.now)
        subject.run(1000)
        #expect(subject.quiets.isEmpty)
        subject.run(3000)
        #expect(
            subject.quiets == [
                "removed from the cluster at index 7; run weed raft reset to reuse -mdir"
            ])
    }

    /// Removed before it knew that it had joined, it has asked again; the log tells of both.
    @Test func aRemovalThatIsReadLateIsNoRemoval() {
        var subject = Subject(memberOf: [1, 2, 3])
        subject.run(50)
        var status = Sample.status(1, Sample.membership(2, 3), leader: 2, commit: 8, index: 7)
        status.removedAt = 7
        subject.core(status)
        #expect(subject.quiets.isEmpty, "no leader has said who the members are")
        var hello = Sample.member(2, of: [1, 2, 3], leader: 2)
        hello.term = status.term
        subject.hear(hello, at: "b:2")
        subject.core(status)
        #expect(subject.quiets.isEmpty)
        hello.members.removeFirst()
        subject.hear(hello, at: "b:2")
        subject.core(status)
        #expect(
            subject.quiets == [
                "removed from the cluster at index 7; run weed raft reset to reuse -mdir"
            ])
    }

    @Test func theLeaderTellsWhoWasRemoved() {
        var subject = Subject(memberOf: [1, 2])
        subject.core(Sample.status(1, Sample.membership(1, 2), leader: 1, commit: 9, index: 7))
        #expect(subject.bootstrap.hello(to: 3, dialedAs: "").removedYouAt == nil)
        subject.hear(Sample.hello(3, .joining), at: nil)
        #expect(subject.bootstrap.hello(to: 3, dialedAs: "").removedYouAt == nil)
        subject.hear(Sample.member(3, of: [1, 2, 3]), at: nil)
        #expect(subject.bootstrap.hello(to: 3, dialedAs: "").removedYouAt == 7)
        #expect(subject.bootstrap.hello(to: 2, dialedAs: "").removedYouAt == nil)
        #expect(subject.bootstrap.hello(to: nil, dialedAs: "").removedYouAt == nil)
        // not while the change is uncommitted, nor as a follower
        subject.core(Sample.status(1, Sample.membership(1, 2), leader: 1, commit: 6, index: 7))
        #expect(subject.bootstrap.hello(to: 3, dialedAs: "").removedYouAt == nil)
        subject.core(Sample.status(1, Sample.membership(1, 2), leader: 2, commit: 9, index: 7))
        #expect(subject.bootstrap.hello(to: 3, dialedAs: "").removedYouAt == nil)
    }

    @Test func aHigherEpochSilences() {
        var subject = Subject(memberOf: [1, 2, 3])
        var hello = Sample.member(2, of: [2], leader: 2)
        hello.identity?.recoveryNumber = 1
        subject.hear(hello, at: "b:2")
        #expect(
            subject.quiets == [
                "cluster was recovered without this master (epoch 1), so ask the others. To use it "
                    + "again, stop it and run `weed raft reset` on its -mdir"
            ])
        var older = Subject(memberOf: [1, 2, 3])
        hello.identity?.recoveryNumber = 0
        older.hear(hello, at: "b:2")
        #expect(older.quiets.isEmpty)
    }

    @Test func evenNumbersOfVotersAreNamed() {
        var subject = Subject(memberOf: [1, 2])
        subject.core(Sample.status(1, Sample.membership(1, 2), leader: 1))
        subject.run(10_000)
        #expect(subject.texts.filter { $0 == "2 voters tolerate 0 failures" }.count == 1)
        subject.core(Sample.status(1, Sample.membership(1, 2, 3, 4), leader: 1, index: 3))
        subject.run(3000)
        #expect(subject.texts.contains("4 voters tolerate 1 failure"))
        subject.core(Sample.status(1, Sample.membership(1, 2, 3), leader: 1, index: 4))
        subject.run(3000)
        #expect(!subject.texts.contains { $0.hasPrefix("3 voters") })
    }

    @Test func aSoloClusterAtTheAddressOfAMemberFencesItself() {
        var subject = Subject(memberOf: [1], .none)
        var hello = Sample.member(5, of: [5, 6])
        hello.identity = ClusterIdentity(cluster: Sample.other)
        hello.members[1].address = "a:1"
        hello.dialedAs = "a:1"
        var other = subject
        subject.hear(hello, at: nil)
        #expect(subject.quiets.count == 1)
        #expect(subject.quiets.first?.contains("member 0000000000000006 at a:1") == true)
        // with allocations it only complains, every 10 s
        other.core(
            Sample.status(1, Sample.membership(1), leader: 1), hasAllocated: true)
        other.hear(hello, at: nil)
        other.run(22_000)
        #expect(other.quiets.isEmpty)
        let complaints = other.said.filter { $0.severity == .error }
        #expect(complaints.count == 3)
        #expect(complaints.allSatisfy { $0.isWaiting && $0.text.contains("Stop one") })
    }
}
