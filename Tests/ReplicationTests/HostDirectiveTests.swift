import Model
import Needles
import ReplicaControl
import Locks
import Testing

@testable import Replication

@Suite("Directives that are late, repeated or for another life", .timeLimit(.minutes(2)))
struct HostDirectiveTests {
    private static let fence = Directive.Action.fence(resetsChanges: false)

    private func refusal(_ body: () async throws -> Void) async -> StepError.Kind? {
        do {
            try await body()
            return nil
        } catch {
            return (error as? StepError)?.kind
        }
    }

    @Test("repeated directives change nothing, and late ones are refused")
    func late() async throws {
        try await HostNetwork.run(1) { network in
            let node = network[0]
            #expect(await refusal { try await node.activate(2, peers: []) } == .stale)
            for _ in 0..<2 { try await node.perform(2, Self.fence) }
            #expect(await refusal { try await node.activate(1, peers: []) } == .stale)
            #expect(!node.status.isWitness)
            for _ in 0..<2 { try await node.activate(2, peers: []) }
            let notice = Standby(isMember: false, witnesses: [])
            for epoch: Epoch in [1, 2] {
                for action in [Self.fence, .remove, .standBy(notice)] {
                    #expect(await refusal { try await node.perform(epoch, action) } == .stale)
                }
            }
            #expect(node.status.phase == .active && node.status.epoch == 2 && node.status.isWitness)
        }
    }

    @Test("a repeated activation does not revive a suspended epoch")
    func suspended() async throws {
        try await HostNetwork.run(2) { network in
            try await network.activate(1)
            network[1].interception.withLock { $0 = .indeterminate("down") }
            network.put("a", through: 0)
            network.advance()
            #expect(await refusal { try await network[0].activate(1, peers: [1]) } == .stale)
            #expect(network[0].status.phase == .suspended)
        }
    }

    @Test("other masters, or a reopened volume, void the open id", arguments: [false, true])
    func openID(reopens: Bool) async throws {
        try await HostNetwork.run(1) { network in
            let node = network[0]
            let old = Directive(volume: 1, openID: node.status.openID, epoch: 5, action: Self.fence)
            if reopens {
                try node.environment.store.unmount(1)
                _ = try node.environment.store.mount(1)
            } else {
                node.host.follow(.catalog(authority: 78))
            }
            #expect(await refusal { _ = try await node.host.perform(old) } == .stale)
        }
    }

    @Test("a fence waits for admitted changes, and they keep the replica from being removed")
    func drain() async throws {
        try await HostNetwork.run(1) { network in
            let node = network[0]
            let admission = try #require(node.host.admitWithoutEpoch(node.volume))
            let fence = HostResult()
            try await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask {
                    try await node.perform(1, Self.fence)
                    fence.outcomes.withLock { $0.append(.success(())) }
                }
                while node.status.phase != .fenced { await Task.yield() }
                try await Task.sleep(for: .milliseconds(50))
                #expect(fence.kind.isEmpty)
                admission.end()
                try await group.waitForAll()
            }
            #expect(await refusal { try await node.perform(1, .remove) } == .refused)
            try await node.perform(2, .fence(resetsChanges: true))
            try await node.perform(2, .remove)
            #expect(node.environment.store.volume(1) == nil)
        }
    }

    @Test("reads follow what is known of witnesses")
    func reads() async throws {
        try await HostNetwork.run(1) { network in
            let node = network[0]
            let heard = Mutex<[ReadRule]>([])
            node.host.reads.awaitRule(of: node.volume) { rule in heard.withLock { $0.append(rule) }
            }
            network.advance()
            #expect(node.host.reads.rule(of: node.volume) == .pending)
            network.advance(ReplicaHost.readTimeout)
            let rules = heard.withLock { $0 }
            #expect(rules == [.unconfirmed])
            try await node.perform(0, .standBy(Standby(isMember: true, witnesses: ["1"])))
            #expect(node.host.reads.rule(of: node.volume) == .witnesses(["1"], isMember: true))
            try await network.activate(1)
            try await node.perform(2, Self.fence)
            #expect(node.host.reads.rule(of: node.volume) == .local)
            try await node.perform(2, .standBy(Standby(isMember: false, witnesses: [])))
            #expect(node.host.reads.rule(of: node.volume) == .witnesses([], isMember: false))
        }
    }

    @Test("a fence waits for earlier changes without an epoch, not for later ones")
    func steadyChangesWithoutEpoch() async throws {
        try await HostNetwork.run(1) { network in
            let node = network[0]
            let earlier = try #require(node.host.admitWithoutEpoch(node.volume))
            let replica = try #require(node.host.replica(node.volume))
            async let fence: Void = node.perform(1, .fence(resetsChanges: true))
            while replica.state.withLock({ $0.drainWaiters.isEmpty }) { await Task.yield() }
            node.host.admitWithoutEpoch(node.volume)?.end()
            #expect(replica.state.withLock { $0.drainWaiters.count } == 1)
            let later = try #require(node.host.admitWithoutEpoch(node.volume))
            earlier.end()
            try await fence
            #expect(node.status.hasUnreplicatedChanges)
            later.end()
        }
    }
}
