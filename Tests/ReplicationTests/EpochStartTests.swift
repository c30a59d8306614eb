import Model
import Needles
import ReplicaControl
import Testing

@testable import Replication

/// Reads of names at the start of an epoch that has all its replicas; no barrier gets an answer here.
@Suite(.timeLimit(.minutes(2))) struct EpochStartTests {
    /// What a member has been through before the epoch.
    enum Past: CaseIterable {
        case previousEpoch, nothing, restart, missedEpoch
        /// The previous epoch left a replica out, and ended before its barrier.
        case unansweredBarrier
    }

    private func activate(_ node: HostNode, _ volume: Volume, _ epoch: Epoch, peer: String)
        async throws
    {
        let openID = try #require(node.host.status(of: volume)).openID
        let activation = Activation(mode: .epochs, replication: nil, peers: [peer])
        for action: Directive.Action in [.fence(resetsChanges: true), .activate(activation)] {
            _ = try await node.host.perform(
                Directive(volume: 1, openID: openID, epoch: epoch, action: action))
        }
    }

    @Test(arguments: Past.allCases, [2, 3, 4])
    func aReadWaitsIfAnotherServerMayHoldALease(past: Past, servers: Int) async throws {
        let names = try #require(BucketName("pics")).namesCollection
        try await HostNetwork.run(1, collection: names) { network in
            let node = network[0]
            var volume = node.volume
            switch past {
            case .nothing: break
            case .previousEpoch: try await activate(node, volume, 4, peer: "b")
            case .missedEpoch: try await activate(node, volume, 3, peer: "b")
            case .unansweredBarrier:
                try await activate(node, volume, 3, peer: "c")
                try await activate(node, volume, 4, peer: "b")
            case .restart:
                try await activate(node, volume, 4, peer: "c")
                try node.environment.store.unmount(1)
                _ = try node.environment.store.mount(1)
                volume = try #require(node.environment.store.volume(1))
                // The replica's own promises have run out, but not those of the other member.
                _ = node.host.status(of: volume)
                network.advance(LeaseRequest.promiseTime)
            }
            node.host.follow(serverCount: servers)
            try await activate(node, volume, 5, peer: "b")
            let isSettled = SettledRead(of: volume, on: node.host)?.isSettled(1)
            #expect(isSettled == (past == .previousEpoch || servers == 2))
        }
    }
}
