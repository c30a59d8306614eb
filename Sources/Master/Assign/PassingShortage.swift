import Allocation
import Cluster
import Model
import ReplicaControl

/// Decides whether a lack of volumes will end without an operator, so that clients should wait.
struct PassingShortage {
    /// The seconds after which a disconnected server no longer excuses that the others are full.
    static let returnSeconds: UInt64 = 900
    /// The most volumes of a layout that are examined, because assigns wait meanwhile.
    private static let examinedVolumes = 1024

    private let topology: Topology
    private let layout: LayoutKey
    /// Whether this process has a volume server that will join, even if it never has before.
    private let expectsOwnServer: Bool

    init(_ state: MasterShared, layout: LayoutKey) {
        topology = state.topology
        self.layout = layout
        expectsOwnServer = state.hasVolumeServer && state.foreignClusterRefusal == nil
    }

    /// What will pass; `nil` if nothing is known that would make room.
    var cause: String? { connectedCause ?? disconnectedCause ?? volumeCause }

    private var servers: [ServerNode] {
        topology.servers.values.filter { $0.maxVolumes[layout.diskType] != nil }
    }

    private var connectedCause: String? {
        if expectsOwnServer, topology.servers.isEmpty {
            return "the volume server has not connected yet"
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

    /// The catalog has no disk types, so any known server that is away may have the wanted one.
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
