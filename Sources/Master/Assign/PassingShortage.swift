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
        self.expectsOwnServer = expectsOwnServer
    }

    /// Why the shortage is temporary; `nil` if nothing is known that would make room.
    var cause: String? { serverCause ?? creationCause ?? volumeCause }

    /// The cause if a server is away, or on its way.
    var serverCause: String? { connectedCause ?? disconnectedCause }

    /// The servers that get no replicas because they cannot exchange changes with another, with the reasons.
    var unlinkedServers: [ServerKey: String] {
        layout.replication.copies > 1 ? PeerFailure.serversToAvoid(in: topology) : [:]
    }

    /// The cause if volumes that are being created have reserved a server's last slots.
    ///
    /// A server without `-max` offers only a few slots at a time, and adds more as they are taken.
    private var creationCause: String? {
        servers.first { $0.free(layout.diskType) == 0 && $0.hasSlotSoon(layout.diskType) }
            .map { "\($0.url) is creating other volumes" }
    }

    private var servers: [ServerNode] {
        topology.servers.values.filter { $0.maxVolumes[layout.diskType] != nil }
    }

    /// The cause if a volume server is starting, stopping or silent.
    private var connectedCause: String? {
        if expectsOwnServer, topology.servers.isEmpty {
            return "the volume server has not connected yet"
        }
        if let lost = servers.first(where: { $0.ownDiskFailure != nil }),
            servers.count(where: { $0.ownDiskFailure == nil }) < layout.replication.copies
        {
            return "the disk of \(lost.path(0)) at \(lost.url) is out of service"
        }
        for server in servers {
            if server.isLeaving { return "\(server.url) is stopping" }
            if server.isSilent { return "\(server.url) is not responding" }
            if server.isLoading || server.absences.values.contains(.opening) {
                return "\(server.url) is opening volumes"
            }
        }
        return nil
    }

    /// The cause if a known server is disconnected.
    ///
    /// The catalog does not record disk types, so any such server may have the wanted one.
    private var disconnectedCause: String? {
        let hasOthers = servers.count >= layout.replication.copies
        let away = topology.catalog.directories.values.lazy.filter { row in
            let seconds = row.lastSeen == 0 ? 0 : topology.now - min(topology.now, row.lastSeen)
            return (!hasOthers || seconds < Self.returnSeconds)
                && topology.serverKey(row.serverID) == nil
                && topology.servers.keys(at: row.url).isEmpty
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
