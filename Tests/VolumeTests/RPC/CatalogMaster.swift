import Model
import Needles
import PeerCalls
import RPC
import ReplicaControl
import Replication
import Locks
import Testing

@testable import Volume

/// A leader with a catalog, whose decisions a test makes.
final class CatalogMaster: FakeMaster {
    typealias Decision = @Sendable (ReplicaChange) async throws(PeerError) -> Void

    private struct State {
        var last: ServerReport?
        var changes: [ReplicaChange] = []
        var decide: Decision = { _ in }
    }

    static let topologyID = "topology"
    let authority: UInt64? = 1000
    private let state = Mutex(State())

    /// What it was asked for.
    var changes: [ReplicaChange] { state.withLock { $0.changes } }

    func decide(_ decision: @escaping Decision) { state.withLock { $0.decide = decision } }

    /// Waits until the latest report satisfies `condition`.
    @discardableResult
    func report(where condition: (ServerReport) -> Bool) async throws -> ServerReport {
        while true {
            if let last = state.withLock({ $0.last }), condition(last) { return last }
            try await Task.sleep(for: .milliseconds(2))
        }
    }

    func report(_ report: ServerReport) async throws(PeerError) -> ReportReply {
        state.withLock { $0.last = report }
        return ReportReply(volumeSizeLimit: 1 << 30, topologyID: Self.topologyID, masters: [])
    }

    func requestReplicaChange(_ change: ReplicaChange) async throws(PeerError) {
        let decide = state.withLock { state in
            state.changes.append(change)
            return state.decide
        }
        try await decide(change)
    }

    /// Runs `body` with a server that has volume 3 and follows such a leader.
    static func run(
        _ body: (VolumeRPCTests.Remote, CatalogMaster) async throws -> Void
    ) async throws {
        let master = CatalogMaster()
        try await VolumeRPCTests.run(master: master, topologyID: topologyID) { remote in
            try await master.report { $0.statuses[3] != nil }
            try await master.report { _ in remote.fixture.service.replicas.masters != .unknown }
            try await body(remote, master)
        }
    }
}

extension VolumeRPCTests.Remote {
    /// The status of volume 3.
    var replicaStatus: ReplicaStatus? { fixture.service.makeReport().statuses[3] }

    /// Has volume 3 carry out actions in the next epoch, one after the other.
    func reconfigure(_ actions: Directive.Action...) async throws {
        let status = try #require(replicaStatus)
        for action in actions {
            let directive = Directive(
                volume: 3, openID: status.openID, epoch: status.epoch + 1, action: action)
            _ = try await peer.perform([directive], timeout: .seconds(60))[0].get()
        }
    }

    /// Makes volume 3 a member beside `peers`.
    func activate(peers: [String] = []) async throws {
        let activation = Activation(
            mode: peers.isEmpty ? .single : .epochs, replication: nil, peers: peers)
        try await reconfigure(.fence(resetsChanges: true), .activate(activation))
    }
}
