import Model
import Needles
import ReplicaControl
import Replication
import Testing

@testable import Volume

/// The test plays the leader of a catalog for volume 3.
extension CopiesFixture {
    static let authority: UInt64 = 77

    /// Runs `body` with servers that each have an inactive replica of volume 3.
    static func withCatalog(
        _ count: Int, replication: UInt8 = 1, _ body: (CopiesFixture) async throws -> Void
    ) async throws {
        try await run(count, master: ScriptedMaster(authority: authority)) {
            $0.store.sync = .none
        } _: { cluster in
            for index in 0..<count { try await cluster.awaitCatalog(index) }
            try await cluster.makeVolume(3, on: Array(0..<count), replication: replication)
            try await body(cluster)
        }
    }

    func awaitCatalog(_ index: Int) async throws {
        try await until { self[index].service.replicas.masters != .unknown }
    }

    /// Waits for a condition; the test's time limit ends the wait.
    func until(_ condition: () throws -> Bool) async throws {
        while try !condition() { try await Task.sleep(for: .milliseconds(2)) }
    }

    func volume(_ index: Int) throws -> Volume { try #require(self[index].service.store.volume(3)) }

    func status(_ index: Int) throws -> ReplicaStatus {
        try #require(self[index].service.replicas.status(of: volume(index)))
    }

    @discardableResult
    func direct(_ index: Int, _ epoch: Epoch, _ action: Directive.Action) async throws
        -> DirectiveReply
    {
        try await self[index].service.replicas.perform(
            Directive(volume: 3, openID: status(index).openID, epoch: epoch, action: action))
    }

    func fence(_ indexes: [Int], _ epoch: Epoch) async throws {
        for index in indexes { try await direct(index, epoch, .fence(resetsChanges: true)) }
    }

    /// Fences and activates the members of an epoch; `others` are further members.
    func activate(
        _ indexes: [Int], _ epoch: Epoch, mode: VolumeMode = .epochs, others: [String] = []
    ) async throws {
        try await fence(indexes, epoch)
        for index in indexes {
            let peers = indexes.filter { $0 != index }.map { self[$0].service.url } + others
            try await direct(
                index, epoch, .activate(Activation(mode: mode, replication: nil, peers: peers)))
        }
    }

    func standBy(
        _ index: Int, _ epoch: Epoch, isMember: Bool, witnesses: [Int], reason: String = ""
    ) async throws {
        let urls = witnesses.map { self[$0].service.url }
        try await direct(
            index, epoch, .standBy(Standby(isMember: isMember, witnesses: urls, reason: reason)))
    }

    /// Writes a file into one replica, behind the protocol's back.
    func plant(_ bytes: [UInt8], as id: String, on index: Int) async throws {
        let id = try FileID(id)
        try await volume(index).put(bytes, at: id.key, cookie: id.cookie)
    }
}
