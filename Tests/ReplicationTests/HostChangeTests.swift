import Model
import ReplicaControl
import Locks
import TestSupport
import Testing

@testable import Replication

@Suite("Coordinating changes", .timeLimit(.minutes(2)))
struct HostChangeTests {
    @Test(
        "concurrent coordinators of one key agree, whatever their clocks", arguments: [2, 1 << 16])
    func concurrent(rememberedVersions: Int) async throws {
        try await HostNetwork.run(
            3, seed: Seed("concurrent coordinators"), rememberedVersions: rememberedVersions
        ) { network in
            try await network.activate(1)
            for round in 0..<30 {
                let keys = [NeedleKey(round), NeedleKey(round + 1)]
                let results = keys.flatMap { key in
                    (0..<3).map { network.put("\(round) by \($0)", key: key, through: $0) }
                }
                network.advance(ReplicaHost.changeTimeout)
                #expect(results.allSatisfy { $0.kind == "acknowledged" })
                for key in keys {
                    #expect(Set(network.texts(key)).count == 1)
                    #expect(network.texts(key)[0]?.hasPrefix("\(round) by") == true)
                }
            }
            #expect(network.nodes.allSatisfy { $0.status.phase == .active })
        }
    }

    @Test("of concurrent conditional creates exactly one succeeds")
    func creates() async throws {
        try await HostNetwork.run(3, seed: Seed("conditional creates")) { network in
            try await network.activate(1)
            for key in 1...NeedleKey(100) {
                let results = (0..<3).map {
                    network.put("\($0)", key: key, through: $0, ifAbsent: true)
                }
                network.advance(ReplicaHost.changeTimeout)
                let kinds = results.map(\.kind)
                #expect(kinds.sorted() == ["acknowledged", "conditionFailed", "conditionFailed"])
                let winner = kinds.firstIndex(of: "acknowledged").map { "\($0)" }
                #expect(network.texts(key) == [winner, winner, winner])
            }
        }
    }

    @Test("changes that a stalled disk has held up do not replace a later one")
    func stalled() async throws {
        try await HostNetwork.run(3) { network in
            try await network.activate(1)
            try await network.activate(2, [1, 2])
            network[0].diskDelay.withLock { $0 = .seconds(60) }
            let early = ["written", "queued"].map {
                network.put($0, through: 0, givingUpAfter: .seconds(5))
            }
            let late = network.put("late", through: 1)
            network[0].diskDelay.withLock { $0 = .zero }
            network.advance(.seconds(61))
            try await network.activate(3)
            network.advance()
            #expect(late.kind == "acknowledged" && network.texts()[1...] == ["late", "late"])
            #expect(early.map(\.kind) == ["unavailable", "unavailable"])
        }
    }

    @Test(
        "a change that failed here ends the epoch if a member may have got it twice",
        arguments: [ChangeError.superseded(1), .overloaded])
    func sentTwice(reply: ChangeError) async throws {
        try await HostNetwork.run(2) { network in
            try await network.activate(1)
            network[0].isFull.withLock { $0 = true }
            network[1].interception.withLock { $0 = reply }
            let result = network.put("a", through: 0)
            network.advance()
            #expect(result.kind == "failed" && network[0].status.phase == .suspended)
        }
    }

    @Test("a change that a member missed ends the epoch and is repeated in the next")
    func repeated() async throws {
        try await HostNetwork.run(3) { network in
            try await network.activate(1)
            network[2].interception.withLock { $0 = .indeterminate("down") }
            let result = network.put("a", through: 0, ifAbsent: true)
            network.advance()
            #expect(result.kind.isEmpty && network[0].status.phase == .suspended)
            try await network.activate(2, [0, 1])
            network.advance()
            #expect(result.kind == "acknowledged")
            #expect(network.texts() == ["a", "a", nil])
        }
    }

    @Test("a refusal by one member ends the epoch, a failed condition does not")
    func refused() async throws {
        try await HostNetwork.run(2) { network in
            try await network.activate(1)
            network.put("a", through: 0)
            network.advance()
            let create = network.put("b", through: 1, ifAbsent: true)
            network.advance()
            #expect(create.kind == "conditionFailed" && network[1].status.phase == .active)
            network[1].interception.withLock { $0 = .refused("read only") }
            let overwrite = network.put("c", through: 0)
            network.advance()
            #expect(overwrite.kind == "notReplicated" && network[0].status.phase == .suspended)
        }
    }

    @Test("a member that was left behind cannot acknowledge a change")
    func excluded() async throws {
        try await HostNetwork.run(3) { network in
            try await network.activate(1)
            try await network.activate(2, [0, 1])
            let result = network.put("a", through: 2)
            network.advance()
            #expect(result.kind.isEmpty && network.texts().prefix(2) == [nil, nil])
            try await network[2].perform(2, .standBy(Standby(isMember: false, witnesses: ["0"])))
            network.advance()
            #expect(result.kind == #"elsewhere["0"]"#)
        }
    }

    @Test("a change may be ahead of a member's activation")
    func ahead() async throws {
        try await HostNetwork.run(2) { network in
            for node in network.nodes { try await node.perform(1, .fence(resetsChanges: true)) }
            try await network[0].activate(1, peers: [1])
            let result = network.put("a", through: 0)
            network.advance()
            #expect(result.kind.isEmpty)
            try await network[1].activate(1, peers: [0])
            network.advance()
            #expect(result.kind == "acknowledged" && network[0].status.phase == .active)
        }
    }

    @Test("a wait ends at its time limit, with a reason from the leader, or when the server stops")
    func waiting() async throws {
        try await HostNetwork.run(3) { network in
            let results = (0..<3).map { network.put("a", through: $0) }
            let notice = Standby(isMember: true, witnesses: [], reason: "a member is down")
            try await network[1].perform(0, .standBy(notice))
            network[2].host.stopWaiting()
            network.advance()
            #expect(results.map(\.kind) == ["", "notReplicated", "unavailable"])
            network.advance(ReplicaHost.changeTimeout)
            #expect(results.map(\.kind) == ["unavailable", "notReplicated", "unavailable"])
            #expect(network.texts() == [nil, nil, nil])
        }
    }

    @Test("a member that keeps refusing costs one epoch, and its refusals change nothing")
    func refusedAgain() async throws {
        try await HostNetwork.run(3) { network in
            try await network.activate(1)
            network[2].interception.withLock { $0 = .refused("read only") }
            network.put("a", through: 0)
            network.advance()
            try await network.activate(2)
            let refused = network.put("b", key: 2, through: 0)
            network.advance()
            #expect(refused.kind == "notReplicated" && network[0].status.phase == .active)
            #expect(network.texts(2) == [nil, nil, nil])
            network[2].interception.withLock { $0 = nil }
            let taken = network.put("c", key: 2, through: 0)
            network.advance()
            #expect(taken.kind == "acknowledged" && network.texts(2) == ["c", "c", "c"])
        }
    }
}
