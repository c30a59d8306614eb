import Model
import Needles
import PeerCalls
import RPC
import ReplicaControl
import Locks

@testable import Volume
@testable import VolumeAPI

/// A master in memory, which by default accepts every report, knows no volume and has no catalog.
protocol FakeMaster: MasterPeer {
    /// The catalog authority to announce; 0 for no catalog, `nil` for a master that never responds.
    var authority: UInt64? { get }
    /// Returns the `host:port` of each replica.
    func addresses(of volume: VolumeID) async throws(PeerError) -> [String]
}

extension FakeMaster {
    var authority: UInt64? { 0 }

    func addresses(of volume: VolumeID) async throws(PeerError) -> [String] { [] }

    func report(_ report: ServerReport) async throws(PeerError) -> ReportReply {
        ReportReply(volumeSizeLimit: 1 << 30, topologyID: "topology", masters: [])
    }

    func disconnected(_ serverID: String) async {}

    func places(of volume: VolumeID) async throws(PeerError) -> [VolumePlace] {
        try await addresses(of: volume).map { VolumePlace(url: $0, publicURL: $0) }
    }

    func firstVersion<Found: Sendable>(_ body: @Sendable (String) -> Found?) async -> Found? { nil }

    func requestReplicaChange(_ change: ReplicaChange) async throws(PeerError) {
        throw PeerError(.refused, "volume \(change.volume): this master has no catalog")
    }

    func observeCatalogAuthority(_ observer: @escaping @Sendable (UInt64) -> Void) {
        if let authority { observer(authority) }
    }
}

/// Lets tests create and delete volumes without a gRPC server.
extension VolumePeer {
    func allocateVolume(_ request: AllocateVolume) async throws(PeerError) {
        try await run { try create(request, in: $0) }
    }

    func deleteVolume(_ id: VolumeID) async throws(PeerError) {
        try await run(for: id) { try $0.delete(id) }
    }
}

extension RemoteVolumeServer {
    /// Executes directives, and returns their results in the same order.
    func perform(
        _ directives: [Directive], timeout: Duration
    ) async throws(PeerError) -> [DirectiveResult] {
        let received = Mutex<[Int: DirectiveResult]>([:])
        try await direct(directives, timeout: timeout) { index, result in
            received.withLock { $0[index] = result }
        }
        return received.withLock { $0 }.sorted { $0.key < $1.key }.map(\.value)
    }
}
