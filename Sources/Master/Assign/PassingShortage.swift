import Allocation
import Cluster
import Model
import ReplicaControl

/// Decides whether a lack of writable volumes is temporary, so that clients should wait and retry.
///
/// It is if it will end without an operator, as when a server is restarting.
struct PassingShortage {
    /// For how many seconds a disconnected server is expected back, if enough others are connected
    /// but full.
    static let returnSeconds: UInt64 = 900
    /// The most volumes that a layout may have to be examined, because assigns wait meanwhile.
    private static let examinedVolumes = 1024

    private let topology: Topology
    private let layout: LayoutKey
    private let candidates: Candidates
    /// Whether this process also runs a volume server, which will connect even if it never has
    /// before.
    private let expectsOwnServer: Bool

    init(_ state: MasterShared, layout: LayoutKey) {
        self.init(
            state.topology, layout: layout,
            expectsOwnServer: state.hasVolumeServer && state.foreignClusterRefusal == nil)
    }

    init(_ topology: Topology, layout: LayoutKey, expectsOwnServer: Bool = false) {
        self.topology = topology
        self.layout = layout
        candidates = Candidates(topology, layout)
        self.expectsOwnServer = expectsOwnServer
    }

    /// Why the shortage is temporary; `nil` if nothing is known that would make room.
    var cause: String? { serverCause ?? candidates.reason(.reservation) ?? volumeCause }

    /// The cause if a server is away, or on its way.
    var serverCause: String? { connectedCause ?? disconnectedCause }

    private var connectedCause: String? {
        if expectsOwnServer, topology.servers.isEmpty {
            return "the volume server has not connected yet"
        }
        let loading = candidates.servers.map(\.node).first {
            $0.isLoading || $0.absences.values.contains(.opening)
        }
        return diskCause ?? candidates.reason(.contact) ?? candidates.reason(.failure)
            ?? loading.map { "\($0.url) is opening volumes" }
    }

    /// The cause if a disk has failed, unless enough other servers work and are only full.
    private var diskCause: String? {
        let reduced = topology.allowsFewerReplicas ? layout.replication.withOneFewer : nil
        let working = candidates.servers.count { $0.hindrance != .disk }
        return working < (reduced ?? layout.replication).copies ? candidates.reason(.disk) : nil
    }

    private var disconnectedCause: String? {
        let hasOthers = candidates.servers.count >= layout.replication.copies
        let away = candidates.absent.filter { row in
            let seconds = row.lastSeen == 0 ? 0 : topology.now - min(topology.now, row.lastSeen)
            return !hasOthers || seconds < Self.returnSeconds
        }
        let urls = Set(away.map(\.url)).sorted()
        guard !urls.isEmpty else { return nil }
        return urls.prefix(5).joined(separator: ", ") + (urls.count > 5 ? " and others" : "")
            + (urls.count == 1 ? " is" : " are") + " not connected"
    }

    /// The cause if one of the layout's volumes is only being reconciled or vacuumed.
    private var volumeCause: String? {
        guard let found = topology.layouts.first(where: { $0.key == layout }),
            found.volumeCount <= Self.examinedVolumes
        else { return nil }
        for id in found.volumes {
            guard let reason = topology.volumes[id]?.reason,
                [.reconciling, .vacuuming].contains(reason)
            else { continue }
            return "volume \(id): \(reason)"
        }
        return nil
    }
}
