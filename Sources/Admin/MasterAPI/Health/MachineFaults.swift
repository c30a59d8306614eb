import AdminDocuments
import Allocation
import Cluster
import Master
import Model
import ReplicaControl

/// Names the machines, volume servers and disks that do not do their work, each with its data at risk.
struct MachineFaults {
    private let topology: Topology
    private let losses: VolumeLosses
    /// The faults of whole machines and servers, and then those of disks.
    private(set) var all: [MachineFault] = []
    /// The number of disks that are out of service on servers that are up.
    private(set) var failedDisks = 0

    /// `liveMasters` are the addresses of the masters that respond.
    init(_ leader: ClusterView.LeaderHealth, liveMasters: [String]) {
        topology = leader.view.topology
        losses = leader.losses
        // Until every server has had the time to report, all would seem to be missing.
        if !leader.health.isWarmingUp { addAbsent(leader.health.absentServers, liveMasters) }
        for server in topology.sortedServers {
            guard let state = server.fault else { continue }
            add(state, machine: server.machine, server: server.url) { $0.url == server.url }
        }
        for server in topology.sortedServers where server.isUp { addDisks(of: server, leader) }
    }

    private mutating func addAbsent(_ absent: [AbsentServer], _ liveMasters: [String]) {
        let live = Set(
            topology.servers.values.map(\.machine) + liveMasters.compactMap { HostPort($0)?.host })
        let needed = absent.filter { !$0.isRunning && $0.members > 0 }
        for (machine, servers) in Dictionary(grouping: needed, by: { $0.directories[0].machine })
            .sorted(by: { $0.key < $1.key })
        {
            guard live.contains(machine) else {
                let urls = Set(servers.map(\.url))
                add("is disconnected", machine: machine) { urls.contains($0.url) }
                continue
            }
            for server in servers {
                add("is disconnected", machine: machine, server: server.url) {
                    $0.url == server.url
                }
            }
        }
    }

    private mutating func addDisks(of server: ServerNode, _ leader: ClusterView.LeaderHealth) {
        var states: [String: String] = [:]
        for problem in server.condition.problems {
            switch problem.kind {
            case .failed: states[problem.directory] = "has failed"
            case .unusable: states[problem.directory] = "is out of service"
            case .unwritable where states[problem.directory] == nil:
                states[problem.directory] =
                    server.isLackOfSpace(problem) ? Self.full : "takes no writes"
            default: break
            }
        }
        failedDisks += states.values.count { $0 != Self.full }
        // The server may run with a new disk in the old one's place, or without that directory.
        let former = leader.health.absentServers.filter { $0.isRunning && $0.url == server.url }
        for row in former.flatMap(\.directories) where states[row.path] == nil {
            guard losses.shares[.init(url: row.url, path: row.path)] != nil else { continue }
            states[row.path] = row.replacedAt == nil ? "is missing" : "was replaced"
        }
        for (path, state) in states.sorted(by: <) {
            add(state, machine: server.machine, server: server.url, directory: path) {
                $0.url == server.url && $0.path == path
            }
        }
    }

    private static let full = "is full"

    private mutating func add(
        _ state: String, machine: String, server: String? = nil, directory: String? = nil,
        covering isCovered: (VolumeLosses.Place) -> Bool
    ) {
        var fault = MachineFault(
            machine: machine, server: server, directory: directory,
            state: state)
        for (place, share) in losses.shares where isCovered(place) {
            fault.bytesAtRisk = fault.bytesAtRisk.saturatingAdd(share.bytes)
            fault.bytesWithOneCopy = fault.bytesWithOneCopy.saturatingAdd(share.bytesWithOneCopy)
            fault.bytesWithoutCopy = fault.bytesWithoutCopy.saturatingAdd(share.bytesWithoutCopy)
            fault.volumesUnavailable += share.unavailableVolumes
        }
        all.append(fault)
    }
}
