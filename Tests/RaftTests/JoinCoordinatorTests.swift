import Testing

@testable import Raft

@Suite("A leader's desk for joins and leaves")
struct JoinCoordinatorTests {
    @Test func aMemberThatLostEntriesIsNamedNowAndThen() {
        var office = Office()
        office.regressed = [3]
        for _ in 0..<610 {
            office.now += 100
            office.report()
        }
        let lines = office.actions.compactMap { action -> BootstrapLine? in
            if case .say(let line) = action { line } else { nil }
        }
        #expect(lines.count == 3 && lines.allSatisfy { $0.severity == .error })
        #expect(
            lines[0].text.hasPrefix(
                "member 0000000000000003 (\(Sample.address(3))) lost entries that it had acknowledged"
            ))
    }

    @Test func anAnnouncementThatNoneCanFollowIsRefused() {
        var office = Office()
        let request = ReaddressRequest(
            node: 2, boot: 1, address: "10.0.0.9:1", version: .max, identity: Sample.identity)
        office.joinCoordinator.readdress(
            request, id: 7, connection: Sample.remote, now: office.now)
        office.take()
        #expect(
            office.actions.contains(
                .respond(
                    7,
                    .refused(
                        reason: "address version \(UInt64.max) cannot follow version 0"))))
    }

    @Test func aNodeIsProbedAddedAndGetsAVote() {
        var office = Office()
        office.join(4, at: "d:4")
        #expect(office.actions == [.probe("d:4")])
        office.probe("d:4", 4)
        office.run(200)
        #expect(office.changes == [.addLearner(id: 4, address: "d:4"), .promote(4)])
        #expect(office.responses == [.accepted])
        // again: granted at once, nothing changes
        office.join(4, at: "d:4", id: 2)
        #expect(office.responses == [.accepted, .accepted])
        #expect(office.changes.count == 2)
    }

    @Test func aReleaseThatCannotReadTheStateIsRefused() {
        let boot = MarkedBootID.make(FormatSupport(level: 1, holdsUpgrade: true), random: .max)
        for (boot, isRefused) in [(boot, false), (UInt64.max, true)] {
            var office = Office()
            office.joinCoordinator.formatLevel = 1
            var hello = Sample.hello(4, .joining)
            hello.boot = boot
            office.joinCoordinator.admin(.add(address: "d:4"), id: 1, now: office.now)
            office.joinCoordinator.probed("d:4", .responded(hello), now: office.now)
            office.run(200)
            #expect(office.changes.isEmpty == isRefused)
            #expect("\(office.adminResponses)".contains("runs an earlier release") == isRefused)
        }
    }

    @Test func aHandshakeHasTheFormatsInAFieldOrInItsBootID() throws {
        let later = FormatSupport(level: 200, holdsUpgrade: true)
        var hello = Sample.hello(4, .joining)
        hello.boot = MarkedBootID.make(later, random: 5)
        #expect(hello.boot == 0xD357_464F_0000_0005)
        let withoutField = hello.encoded
        #expect(
            try Hello(decoding: withoutField).formats
                == FormatSupport(level: 7, holdsUpgrade: true))
        hello.support = later
        #expect(hello.encoded == withoutField + [200, 1])
        #expect(try Hello(decoding: hello.encoded + [9, 9]) == hello && hello.formats == later)
    }

    @Test func followersRedirect() {
        var office = Office()
        office.leader = 3
        office.report()
        office.join(4, at: "d:4")
        #expect(office.responses == [.redirect(leader: 3, address: "c:3")])
        office.leader = nil
        office.report()
        office.join(4, at: "d:4")
        office.run(6000)
        let reason =
            "no leader is known: more than half of the masters must run and reach each other; "
            + "weed raft list names the missing ones"
        #expect(office.responses.last == .retry(reason: reason))
    }

    @Test func loopbackFromAfarIsRefused() {
        var office = Office()
        office.join(4, at: "localhost:9334", over: Sample.remote)
        #expect(office.refusal?.contains("-ip=10.0.0.9") == true)
        var near = Office()
        near.join(4, at: "localhost:9334")
        #expect(near.actions == [.probe("localhost:9334")])
        var same = Office()
        let own = ConnectionEnds(remoteHost: "10.0.0.1", localHost: "10.0.0.1")
        same.join(4, at: "127.0.0.1:9334", over: own)
        #expect(same.actions == [.probe("127.0.0.1:9334")])
        var any = Office()
        any.join(4, at: "0.0.0.0:9334")
        #expect(any.refusal != nil)
    }

    @Test func nobodyJoinsFromAfarWhoCouldNotFindAMember() {
        let membership = Sample.membership([1, 2]) { "127.0.0.1:\($0)" }
        var office = Office(membership)
        office.join(4, at: "d:4", over: Sample.remote)
        let reason =
            "member 0000000000000001 is recorded as 127.0.0.1:1, a loopback or wildcard address; "
            + "restart that master with -ip=<its address>"
        #expect(office.responses == [.retry(reason: reason)])
        var near = Office(membership)
        near.join(4, at: "d:4")
        #expect(near.actions == [.probe("d:4")])
    }

    @Test func theAddressOfALiveMemberIsRefused() {
        var office = Office()
        office.join(4, at: "b:2")
        office.probe("b:2", 4)
        #expect(office.refusal == "b:2 is the address of member 0000000000000002, which is alive")
        #expect(office.changes.isEmpty)
    }

    @Test func theEighthMemberIsRefused() {
        var office = Office(Sample.membership(1, 2, 3, 4, 5, 6, 7))
        office.join(8, at: "h:8")
        office.probe("h:8", 8)
        #expect(office.refusal?.contains("7 members") == true)
    }

    @Test func aReplacedDiskTakesThePlaceOfTheOld() {
        var office = Office()
        office.silent = [3]
        office.report()
        office.join(4, at: "c:3")
        office.probe("c:3", 4)
        office.run(300)
        #expect(
            office.changes == [.replace(3, with: 4, address: "c:3"), .promote(4)])
        #expect(office.responses == [.accepted])
    }

    @Test func aMemberThatIsSilentForAMomentIsNotReplaced() {
        var office = Office()
        office.silent = [3]
        office.silence = 2900
        office.report()
        office.join(4, at: "c:3")
        office.probe("c:3", 4)
        office.run(300)
        #expect(office.responses.isEmpty)
        office.run(5000)
        #expect(office.changes.isEmpty)
        #expect(
            office.responses == [
                .retry(reason: "member 0000000000000003 at c:3 may still be alive")
            ])
    }

    @Test func ofTwoAtOneAddressTheOneThatCameLastIsReplaced() {
        // 3 was at c:3 and moved, 2 came there; then 2 lost its disk, before anybody heard where 3 is
        var office = Office()
        office.membership.set(Member(id: 2, role: .voter, address: "c:3", addressVersion: 1))
        office.membership.set(Member(id: 5, role: .voter, address: "e:5"))
        office.silent = [2, 3]
        office.report()
        office.join(4, at: "c:3")
        office.probe("c:3", 4)
        office.run(300)
        #expect(office.changes == [.replace(2, with: 4, address: "c:3"), .promote(4)])
        #expect(office.responses == [.accepted])
    }

    @Test func aReplacementNeverCostsTheQuorum() {
        var office = Office(Sample.membership(1, 2, 3, 4, 5))
        office.silent = [3, 4, 5]
        office.report()
        office.join(6, at: "c:3")
        office.probe("c:3", 6)
        office.run(300)
        #expect(office.changes.isEmpty)
        #expect(office.responses.count == 1)
        if case .retry = office.responses[0] {} else { Issue.record("\(office.responses)") }
    }

    @Test func whoAnswersMustBeTheOneWhoAsks() {
        var wrong = Office()
        wrong.join(4, at: "d:4")
        wrong.probe("d:4", 5)
        #expect(wrong.refusal?.contains("at d:4 is 0000000000000005") == true)
        var absent = Office()
        absent.join(4, at: "d:4")
        absent.joinCoordinator.probed("d:4", .failed(reason: "refused"), now: absent.now)
        absent.take()
        #expect(absent.refusal?.contains("cannot reach d:4 from here: refused") == true)
        var copy = Office()
        copy.join(4, at: "d:4")
        var hello = Sample.hello(4, .joining)
        hello.boot = 1
        copy.joinCoordinator.probed("d:4", .responded(hello), now: copy.now)
        copy.take()
        #expect(copy.responses == [.duplicate(address: "d:4")])
    }

    @Test func aMasterRemovedSinceItAskedIsNotAddedAgain() {
        var office = Office()
        office.join(4, at: "d:4")
        office.probe("d:4", 4, .member)
        #expect(office.refusal?.contains("was removed; run weed raft reset there") == true)
    }

    @Test func anotherClusterIsRefused() {
        var office = Office()
        let request = JoinRequest(
            node: 4, boot: 1, address: "d:4", addressVersion: 0,
            identity: ClusterIdentity(cluster: Sample.other))
        office.joinCoordinator.join(request, id: 1, connection: Sample.local, now: office.now)
        office.take()
        #expect(office.refusal?.contains("this is cluster \(Sample.cluster)") == true)
    }

    @Test func aLearnerThatLagsStaysOneAndIsNamed() {
        var office = Office()
        office.isCaughtUp = false
        office.join(4, at: "d:4")
        office.probe("d:4", 4)
        office.run(31_000)
        #expect(office.changes == [.addLearner(id: 4, address: "d:4")])
        let lines = office.actions.filter { if case .say = $0 { true } else { false } }
        #expect(lines.count == 1)
        office.isCaughtUp = true
        office.run(100)
        #expect(office.changes.last == .promote(4))
    }

    @Test func aRefusedChangeIsTriedAgain() {
        var joinCoordinator = JoinCoordinator(node: 1)
        joinCoordinator.status(
            Sample.status(1, Sample.membership(1), leader: 1), leaderAddress: "a:1", now: 0)
        let request = JoinRequest(
            node: 4, boot: 400, address: "d:4", addressVersion: 0, identity: Sample.identity)
        joinCoordinator.join(request, id: 1, connection: Sample.local, now: 0)
        joinCoordinator.probed("d:4", .responded(Sample.hello(4, .joining)), now: 10)
        let change = MembershipChange.addLearner(id: 4, address: "d:4")
        #expect(joinCoordinator.takeActions().contains(.change(change)))
        joinCoordinator.changeRefused(change, .changeUnderWay, now: 20)
        joinCoordinator.tick(now: 50)
        #expect(joinCoordinator.takeActions().isEmpty)
        joinCoordinator.tick(now: 150)
        #expect(joinCoordinator.takeActions() == [.change(change)])
    }

    @Test func aMoveIsVerified() {
        func moving() -> Office {
            var office = Office()
            let request = ReaddressRequest(
                node: 2, boot: 200, address: "n:22", version: 1, identity: Sample.identity)
            office.joinCoordinator.readdress(
                request, id: 1, connection: Sample.local, now: office.now)
            office.take()
            office.probe("n:22", 2, .member)
            return office
        }
        var office = moving()
        #expect(office.actions == [.probe("n:22"), .probe("b:2")])
        office.joinCoordinator.probed("b:2", .failed(reason: "refused"), now: office.now)
        office.take()
        office.run(100)
        #expect(office.changes == [.readdress(id: 2, address: "n:22", version: 1)])
        #expect(office.responses == [.accepted])
        // the old process lives on: one of the two is a copy
        var copied = moving()
        var hello = Sample.hello(2, .member)
        hello.boot = 1
        copied.joinCoordinator.probed("b:2", .responded(hello), now: copied.now)
        copied.take()
        #expect(copied.responses == [.duplicate(address: "b:2")])
        #expect(copied.changes.isEmpty)
    }

    @Test func administratorsAddRemoveTransferAndList() {
        var office = Office()
        office.joinCoordinator.admin(.add(address: "d:4"), id: 1, now: office.now)
        office.take()
        office.probe("d:4", 4, .blank)
        office.run(200)
        #expect(office.changes == [.addLearner(id: 4, address: "d:4"), .promote(4)])
        office.joinCoordinator.admin(.remove(4), id: 2, now: office.now)
        office.run(100)
        #expect(office.changes.last == .remove(4))
        #expect(office.adminResponses == [.ok, .ok])
        office.joinCoordinator.admin(.transfer(2), id: 3, now: office.now)
        office.take()
        #expect(office.actions.last == .transfer(2))
        office.leader = 2
        office.report()
        #expect(office.adminResponses.last == .ok)
        office.joinCoordinator.admin(.list, id: 4, now: office.now)
        office.take()
        #expect(office.adminResponses.last == .redirect(leader: 2, address: "b:2"))
        office.leader = 1
        office.report()
        office.joinCoordinator.admin(.list, id: 5, now: office.now)
        office.take()
        guard case .members(let members) = office.adminResponses.last else {
            Issue.record("no list")
            return
        }
        #expect(members.map(\.member.id) == [1, 2, 3])
        #expect(members[0].isLeader && !members[1].isLeader)
    }

    @Test func aTransferWaitsUntilItsTargetHasCaughtUp() {
        var office = Office()
        office.isCaughtUp = false
        office.report()
        office.joinCoordinator.admin(.transfer(2), id: 1, now: office.now)
        office.run(1000)
        #expect(office.actions == [])
        office.isCaughtUp = true
        office.report()
        #expect(office.actions == [.transfer(2)])
    }

    @Test func aLeaderThatIsRemovedHandsOverFirst() {
        var office = Office()
        office.joinCoordinator.admin(.remove(1), id: 1, now: office.now)
        office.take()
        #expect(office.actions == [.transfer(nil)])
        office.leader = 2
        office.report()
        #expect(office.adminResponses == [.redirect(leader: 2, address: "b:2")])
    }

    @Test func removalsThatCostTheQuorumAreRefused() {
        var office = Office()
        office.silent = [2]
        office.report()
        office.joinCoordinator.admin(.remove(3), id: 1, now: office.now)
        office.take()
        if case .refused = office.adminResponses.last {} else { Issue.record("not refused") }
        office.joinCoordinator.admin(.remove(2), id: 2, now: office.now)
        office.run(100)
        #expect(office.changes == [.remove(2)])
    }

    @Test func everythingComesBackFromItsBytes() throws {
        let responses: [JoinResponse] = [
            .accepted, .redirect(leader: 3, address: "c:3"), .retry(reason: "r"),
            .refused(reason: "no"), .duplicate(address: "d:4"),
        ]
        for response in responses {
            #expect(try JoinResponse(decoding: response.encoded) == response)
        }
        let requests: [AdminRequest] = [
            .add(address: "d:4"), .remove(4), .transfer(nil), .transfer(2), .list,
        ]
        for request in requests { #expect(try AdminRequest(decoding: request.encoded) == request) }
        let member = Member(id: 2, role: .voter, address: "b:2", addressVersion: 3)
        let seen = AdminMember(member: member, isLeader: true, match: 7, silentFor: nil)
        let admin: [AdminResponse] = [
            .ok, .redirect(leader: 2, address: "b:2"), .refused(reason: "x"), .members([seen]),
        ]
        for response in admin { #expect(try AdminResponse(decoding: response.encoded) == response) }
        var hello = Sample.member(2, of: [1, 2, 3], leader: 1)
        hello.peers = ["a:1", "b:2"]
        hello.met = [1, 2]
        hello.removedYouAt = 5
        hello.genesis = Genesis(identity: Sample.identity, membership: Sample.membership(1, 2))
        let bytes = hello.encoded
        #expect(try Hello(decoding: bytes) == hello)
        for length in bytes.indices {
            #expect(throws: RaftCodingError.self) { try Hello(decoding: Array(bytes[..<length])) }
        }
        hello.peers = Array(repeating: String(repeating: "x", count: 600), count: 100)
        #expect(hello.encoded.count <= Hello.maxBytes)
    }
}
