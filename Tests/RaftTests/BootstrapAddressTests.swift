import Raft
import Testing

@Suite("Knowing oneself, copies and moves")
struct BootstrapAddressTests {
    private func mine(_ subject: Subject, boot: UInt64 = 100, dialedAs: String = "") -> Hello {
        var hello = subject.bootstrap.hello(to: nil, dialedAs: dialedAs)
        hello.boot = boot
        return hello
    }

    @Test func aResponseOfItselfIsItself() {
        let guess = Advertise(address: "10.0.0.1:1", source: .guessed)
        var subject = Subject(.list(["localhost:1", "b:2"]), advertise: guess, own: [])
        #expect(subject.bootstrap.dialTargets == ["localhost:1", "b:2"])
        subject.hear(mine(subject), at: "localhost:1")
        #expect(subject.bootstrap.dialTargets == ["b:2"])
        // what means something here alone is worse than a guess
        #expect(subject.bootstrap.advertise == "10.0.0.1:1")
        subject.hear(Sample.hello(2, .blank, met: [1, 2]), at: "b:2")
        #expect(subject.pledge?.membership[1]?.address == "10.0.0.1:1")
        #expect(subject.pledge?.membership[2]?.address == "b:2")
        // and what everybody is told to dial is better
        var named = Subject(.list(["vm:1", "b:2"]), advertise: guess, own: [])
        named.hear(mine(named), at: "vm:1")
        #expect(named.bootstrap.advertise == "vm:1")
    }

    @Test func othersAreToldWhatTheyCanDial() {
        var membership = Sample.membership(1, 3)
        membership.set(Member(id: 2, role: .voter, address: "10.0.0.2:9"))
        var subject = Subject(
            .list(["localhost:9"]),
            StoredBootstrapState(
                node: 1, phase: .member, identity: Sample.identity, membership: membership))
        subject.core(Sample.status(1, membership, leader: 2))
        var leader = Sample.member(2, of: [1, 2, 3], leader: 2)
        leader.advertise = "10.0.0.2:9"
        subject.hear(leader, at: "localhost:9")
        #expect(subject.bootstrap.addresses(of: 2).first == "localhost:9")
        #expect(subject.bootstrap.told(2) == "10.0.0.2:9")
        #expect(subject.bootstrap.hello(to: 3, dialedAs: "").leader?.address == "10.0.0.2:9")
        // it moved, and the log does not say so yet
        leader.advertise = "10.0.0.7:9"
        leader.addressVersion = 1
        subject.hear(leader, at: "localhost:9")
        #expect(subject.bootstrap.told(2) == "10.0.0.7:9")
        // and one that the log knows as localhost is told so on its machine, and elsewhere by what others call it
        membership.set(Member(id: 2, role: .voter, address: "localhost:9", addressVersion: 2))
        subject.core(Sample.status(1, membership, leader: 2, index: 4))
        #expect(subject.bootstrap.told(2) == "localhost:9")
        subject.hear(leader, at: "localhost:9", Sample.remote)
        #expect(subject.bootstrap.told(2) == "b:2")
    }

    @Test func aBetterGuessIsToldAndRecorded() {
        let membership = Sample.membership([1]) { _ in "127.0.0.1:1" }
        var subject = Subject(
            .absent,
            StoredBootstrapState(
                node: 1, phase: .member, identity: Sample.identity, membership: membership),
            advertise: Advertise(address: "127.0.0.1:1", source: .recorded(date: "")),
            own: ["127.0.0.1:1"])
        subject.core(Sample.status(1, membership, leader: 1))
        #expect(subject.bootstrap.advertise == "127.0.0.1:1")
        subject.bootstrap.guessed("10.0.0.1:1", now: subject.now)
        subject.drain()
        #expect(subject.bootstrap.advertise == "10.0.0.1:1")
        #expect(subject.has(.propose(.readdress(id: 1, address: "10.0.0.1:1", version: 1))))
        #expect(subject.texts.contains { $0.hasSuffix("; it was 127.0.0.1:1") })
        // what somebody said counts more
        var given = Subject(memberOf: [1])
        given.bootstrap.guessed("10.0.0.1:1", now: given.now)
        #expect(given.bootstrap.advertise == "a:1")
    }

    @Test func onlyItselfByAnotherNameIsAlone() {
        let guess = Advertise(address: "10.0.0.1:1", source: .guessed)
        var subject = Subject(.list(["host:1", "host.example:1"]), advertise: guess, own: []) {
            $0.machineHosts = ["host"]
        }
        subject.hear(mine(subject), at: "host:1")
        #expect(subject.pledge == nil)
        subject.hear(mine(subject), at: "host.example:1")
        #expect(subject.pledge?.membership.members.count == 1)
    }

    @Test func whatOthersDialIsItselfOnceItCannotBeDialedFromHere() {
        let guess = Advertise(address: "10.0.0.1:1", source: .guessed)
        var subject = Subject(.list(["public:1", "b:2"]), advertise: guess, own: [])
        var visit = Sample.hello(2, .blank, met: [2])
        visit.dialedAs = "public:1"
        subject.hear(visit, at: nil, Sample.remote)
        #expect(subject.bootstrap.dialTargets.contains("public:1"))
        subject.fail("public:1", .other("timed out"))
        #expect(!subject.bootstrap.dialTargets.contains("public:1"))
        #expect(subject.bootstrap.hello(to: nil, dialedAs: "").met == [1])
        // but not "localhost" of another machine
        var other = Subject(.list(["localhost:7", "b:2"]), advertise: guess, own: [])
        visit.dialedAs = "localhost:7"
        other.hear(visit, at: nil, Sample.remote)
        other.fail("localhost:7")
        #expect(other.bootstrap.dialTargets.contains("localhost:7"))
    }

    @Test func aCopyIsFoundByALiveAnswerOnly() {
        var subject = Subject(memberOf: [1, 2, 3], .list(["z:9"]))
        subject.hear(mine(subject, boot: 7, dialedAs: "a:1"), at: nil)
        #expect(subject.stops.isEmpty)
        subject.hear(mine(subject, boot: 7), at: "z:9")
        #expect(
            subject.stops == [
                "node 0000000000000001 is already running at z:9: mdir was copied. To add a master, "
                    + "use an empty -mdir and -peers=z:9"
            ])
    }

    /// The original does not know the machine of the copy, and says no more than who it is.
    @Test func aCopyIsFoundByARefusalToo() {
        var subject = Subject(memberOf: [1, 2, 3], .list(["z:9"]))
        subject.bootstrap.refused(by: 2, boot: 7, at: "z:9", now: subject.now)
        subject.bootstrap.refused(by: 1, boot: 100, at: "z:9", now: subject.now)
        subject.drain()
        #expect(subject.stops.isEmpty && !subject.bootstrap.dialTargets.contains("z:9"))
        subject.bootstrap.refused(by: 1, boot: 7, at: "a:1", now: subject.now)
        subject.drain()
        #expect(subject.stops.first?.contains("is already running at a:1: mdir was copied") == true)
    }

    @Test func aLoneMasterSaysThatOthersLookForAMemberHere() {
        func texts(_ voters: [NodeID], hasAllocated: Bool = false) -> [String] {
            var subject = Subject(memberOf: voters)
            let status = Sample.status(
                1, Sample.membership(voters, address: Sample.address), leader: 1)
            subject.core(status, hasAllocated: hasAllocated)
            subject.bootstrap.rejectedHost("10.0.0.9", now: subject.now)
            subject.run(5000)
            defer { subject.run(10_000) }
            return subject.waiting.filter { $0.contains("10.0.0.9") }
        }
        #expect(texts([1]).first?.contains("-whiteList") == true)
        #expect(texts([1]).first?.contains("raft reset") == false)
        #expect(texts([1], hasAllocated: true).isEmpty)
        #expect(texts([1, 2]).isEmpty)
    }

    @Test func theRecordedAddressIsProbedBeforeTheCoreStarts() {
        func moved() -> Subject {
            Subject(
                .absent,
                StoredBootstrapState(
                    node: 1, phase: .member, identity: Sample.identity,
                    membership: Sample.membership(1, 2, 3)),
                advertise: Advertise(address: "n:11", source: .flags), own: ["n:11"])
        }
        var copied = moved()
        #expect(copied.bootstrap.dialTargets.contains("a:1"))
        #expect(!copied.has(.startCore(Sample.identity)))
        copied.hear(mine(copied, boot: 7), at: "a:1")
        #expect(copied.stops.map { $0.contains("a:1: mdir was copied. ") } == [true])
        var free = moved()
        free.fail("a:1")
        #expect(free.has(.startCore(Sample.identity)))
        var silent = moved()
        silent.run(400)
        #expect(silent.has(.startCore(Sample.identity)))
    }

    @Test func aMovedMemberTellsTheLeader() {
        var subject = Subject(
            .absent,
            StoredBootstrapState(
                node: 1, phase: .member, identity: Sample.identity,
                membership: Sample.membership(1, 2, 3)),
            advertise: Advertise(address: "n:11", source: .flags), own: ["n:11"])
        subject.fail("a:1")
        subject.hear(Sample.member(2, of: [1, 2, 3], leader: 2), at: "b:2")
        subject.core(Sample.status(1, Sample.membership(1, 2, 3), leader: 2))
        let request = ReaddressRequest(
            node: 1, boot: 100, address: "n:11", version: 1, identity: Sample.identity)
        #expect(subject.has(.readdress(at: "b:2", request)))
        let now = subject.now
        subject.bootstrap.handleReaddressResponse(.refused(reason: "no"), from: "b:2", now: now)
        #expect(subject.waiting.contains { $0.contains("b:2 rejected the request: no") })
        var membership = Sample.membership(2, 3)
        membership.set(Member(id: 1, role: .voter, address: "n:11", addressVersion: 1))
        subject.core(Sample.status(1, membership, leader: 2, index: 4))
        #expect(subject.waiting.isEmpty)
        #expect(subject.bootstrap.hello(to: nil, dialedAs: "").addressVersion == 1)
    }

    @Test func aMovedLeaderProposesItItself() {
        var subject = Subject(
            .none,
            StoredBootstrapState(
                node: 1, phase: .member, identity: Sample.identity,
                membership: Sample.membership(1)),
            advertise: Advertise(address: "n:11", source: .flags), own: ["n:11"])
        subject.fail("a:1")
        subject.core(Sample.status(1, Sample.membership(1), leader: 1))
        #expect(subject.has(.propose(.readdress(id: 1, address: "n:11", version: 1))))
    }

    @Test func aGuessNeverMovesAMember() {
        let subject = Subject(
            .absent,
            StoredBootstrapState(
                node: 1, phase: .member, identity: Sample.identity,
                membership: Sample.membership(1, 2)),
            advertise: Advertise(address: "n:11", source: .guessed), own: ["a:1"])
        #expect(subject.bootstrap.advertise == "a:1")
        #expect(subject.bootstrap.addressVersion == 0)
    }

    @Test func aMemberRecordedAsThisNodeIsNamed() {
        var membership = Sample.membership(1)
        membership.set(Member(id: 2, role: .voter, address: "localhost:9333"))
        var subject = Subject(
            .absent,
            StoredBootstrapState(
                node: 1, phase: .member, identity: Sample.identity, membership: membership))
        subject.run(50)
        #expect(subject.bootstrap.dialTargets == ["localhost:9333"])
        subject.hear(mine(subject), at: "localhost:9333")
        #expect(
            subject.waiting.contains(
                "member 0000000000000002 is recorded as localhost:9333, which on this host is this "
                    + "master. Restart that member with -ip=<real ip>, or run weed raft readdress "
                    + "-node=0000000000000002 -to=host:port"))
        // reached elsewhere, it is no trouble
        subject.hear(Sample.member(2, of: [1, 2], leader: 2), at: nil)
        #expect(!subject.waiting.contains { $0.contains("which on this host is this master") })
        #expect(subject.bootstrap.addresses(of: 2) == ["b:2"])
    }

    @Test(arguments: [PeerList.absent, .list(["a:1", "b:2", "c:3"])])
    func aMembersNameThatLedToThisNodeIsDialedAgain(_ peers: PeerList) {
        var subject = Subject(memberOf: [1, 2, 3], peers)
        subject.run(50)
        subject.hear(mine(subject), at: "b:2")
        #expect(!subject.bootstrap.dialTargets.contains("b:2"))
        subject.run(1000)
        #expect(subject.bootstrap.dialTargets.contains("b:2"))
        // Node 3 has the same stale name, and says that it reached this node as b:2.
        var visitor = Sample.member(3, of: [1, 2, 3])
        visitor.dialedAs = "b:2"
        subject.hear(visitor, at: nil)
        #expect(subject.bootstrap.dialTargets.contains("b:2"))
        subject.run(2000)
        #expect(subject.bootstrap.addresses(of: 2) == ["b:2"])
    }

    @Test func requestsAreNotRoutedThroughAnotherMembersName() {
        var subject = Subject(memberOf: [1, 2, 3])
        subject.run(50)
        subject.hear(Sample.member(3, of: [1, 2, 3], leader: 3), at: "b:2")
        #expect(subject.bootstrap.addresses(of: 3).first == "c:3")
    }

    @Test func aNodeThatMustNotFoundAClusterStopsAloneAndWaitsWithPeers() {
        let alone = Subject(.none) { $0.foundingRefusal = "it has data" }
        #expect(alone.stops == ["it has data"] && alone.pledge == nil)

        var listed = Subject(.list(["a:1", "b:2"])) { $0.foundingRefusal = "it has data" }
        listed.hear(Sample.hello(2, .blank, met: [1, 2]), at: "b:2")
        listed.run(10_000)
        #expect(listed.pledge == nil && listed.stops.isEmpty)
        #expect(listed.waiting.contains { $0.hasSuffix("it has data") })
        #expect(listed.bootstrap.hello(to: 2, dialedAs: "").met.isEmpty)
        listed.hear(Sample.member(2, of: [2], leader: 2), at: "b:2")
        #expect(listed.bootstrap.phase == .joining)
    }

    @Test func aNodeWithDataJoinsOnlyTheClusterOfThatData() {
        for (cluster, joins) in [(Sample.identity.cluster.description, true), ("another", false)] {
            var subject = Subject(.list(["a:1", "b:2"])) {
                $0.foundingRefusal = "it has data"
                $0.onlyCluster = cluster
            }
            subject.hear(Sample.member(2, of: [2], leader: 2), at: "b:2")
            subject.run(10_000)
            #expect(subject.bootstrap.phase == (joins ? .joining : .blank))
            #expect(subject.waiting.contains { $0.contains("b:2 belongs to another") } == !joins)
        }
    }

    @Test func redirectsAreFollowedButNotForEver() {
        var subject = Subject(.list(["b:2"]))
        subject.hear(Sample.member(2, of: [2, 3]), at: "b:2")
        var asked = subject.joins
        for hop in 0..<5 {
            guard let last = asked.last else { return }
            let next = hop.isMultiple(of: 2) ? "c:3" : "b:2"
            subject.bootstrap.handleJoinResponse(
                .redirect(leader: 3, address: next), from: last, now: subject.now)
            subject.drain()
            asked = subject.joins
            #expect(asked.last == next)
        }
        #expect(asked.count == 6)
        subject.bootstrap.handleJoinResponse(
            .redirect(leader: 2, address: "b:2"), from: asked.last ?? "", now: subject.now)
        subject.drain()
        #expect(subject.joins.count == 6)
        #expect(subject.waiting.contains { $0.contains("too many leader redirects (5)") })
        subject.run(1500)
        #expect(subject.joins.count > 6)
    }

    @Test func anUnansweredJoinGoesToAnotherMember() {
        var subject = Subject(.list(["b:2", "c:3"]))
        subject.hear(Sample.member(2, of: [2, 3]), at: "b:2")
        subject.hear(Sample.member(3, of: [2, 3]), at: "c:3")
        subject.run(2500)
        #expect(subject.joins.prefix(2) == ["b:2", "c:3"])
    }

    @Test func flagsGoBeforeTheRecordBeforeAGuess() {
        func resolve(_ ip: String?, _ port: Int?, _ recorded: String?) -> Advertise {
            Advertise.resolve(
                ip: ip, port: port, recorded: recorded.map { ($0, "2026-01-03") },
                guess: "10.0.0.1", defaultPort: 9333)
        }
        #expect(resolve("h", nil, "localhost:1").line == "advertise h:1 (from settings)")
        #expect(
            resolve(nil, nil, "localhost:9333").line
                == "advertise localhost:9333 (recorded in mdir 2026-01-03, not from settings)")
        #expect(resolve("localhost", nil, "localhost:9333").source == .flags)
        #expect(resolve(nil, 5, "localhost:1").source == .flags)
        #expect(resolve(nil, 5, nil) == Advertise(address: "10.0.0.1:5", source: .guessed))
        let said = Advertise(address: "h:1", source: .readdressed(date: "2026-01-03"))
        #expect(
            said.line == "advertise h:1 (from weed raft readdress 2026-01-03, not from settings)")
        let moved = Subject(
            .absent,
            StoredBootstrapState(
                node: 1, phase: .member, identity: Sample.identity,
                membership: Sample.membership(1, 2, 3)), advertise: said)
        #expect(moved.bootstrap.advertise == "h:1")
    }
}
