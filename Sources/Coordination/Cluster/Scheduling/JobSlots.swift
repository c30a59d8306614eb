import Model

/// A share of the cluster, a server or a disk, which a job holds while it runs.
struct JobSlot: Sendable, Hashable {
    enum Place: Sendable, Hashable {
        case cluster
        case server(ServerKey)
        /// The disks of one type, among which the server chooses an idle one for new data.
        case disks(ServerKey, type: String)
        case directory(DirectoryID)
    }

    let load: Load
    let place: Place
}

/// Counts the slots that running jobs hold, and decides how many there are.
struct JobSlots: Sendable {
    /// The slots that a job needs, each with the number of jobs that may hold it.
    typealias Demand = [(slot: JobSlot, limit: Int)]

    private let effort: MaintenanceEffort
    private var holders: [JobSlot: Int] = [:]
    /// The number of directories of all connected servers.
    private var directories = 0

    init(_ effort: MaintenanceEffort) { self.effort = effort }

    /// The number of jobs that hold slots.
    var jobCount: Int { Load.allCases.reduce(0) { $0 + count(JobSlot(load: $1, place: .cluster)) } }

    func count(_ slot: JobSlot) -> Int { holders[slot] ?? 0 }

    /// Makes the cluster's limits follow its servers.
    mutating func resize(to map: some ClusterMap) {
        directories = map.connectedServers.reduce(0) { $0 + $1.directories.count }
    }

    func clusterLimit(of load: Load) -> Int {
        effort.clusterLimit(of: load, directories: directories)
    }

    func demand(of job: Job, _ map: some ClusterMap) -> Demand {
        let load = job.load
        var demand: Demand = [(JobSlot(load: load, place: .cluster), clusterLimit(of: load))]
        guard !job.servers.isEmpty else { return demand }
        let replicas = map.replicas(of: job.volume)
        for server in job.servers.compactMap(map.server) {
            let key = server.key
            let claims = job.claims.filter { $0.server == key }
            // A job that copies shards leaves the disks of the thin replicas alone.
            let usesReplica = load != .transfer || job.shards.isEmpty
            let read = replicas.filter { usesReplica && $0.server.key == key }.map(\.directory)
            let known = Set(read + claims.compactMap(\.directory))
            demand += self.demand(of: load, on: server, in: known)
            guard known.isEmpty, load.occupiesDisk, server.diskTypes.count > 1 else { continue }
            let disks = map.disks(of: key, diskType: job.diskType).count
            let slot = JobSlot(load: load, place: .disks(key, type: job.diskType))
            demand.append((slot, effort.serverLimit(of: load, directories: disks)))
        }
        return demand
    }

    private func demand(of load: Load, on server: ConnectedServer, in used: Set<DirectoryID>)
        -> Demand
    {
        let count = server.directories.count
        let whole = JobSlot(load: load, place: .server(server.key))
        var demand: Demand = [(whole, effort.serverLimit(of: load, directories: count))]
        for directory in used where load.occupiesDisk {
            let slot = JobSlot(load: load, place: .directory(directory))
            demand.append((slot, effort.directoryLimit(of: load, directories: count)))
        }
        return demand
    }

    /// Returns whether all slots are free; `inFirstHalf` leaves the other half to other jobs.
    func canMeet(_ demand: Demand, inFirstHalf: Bool = false) -> Bool {
        demand.allSatisfy { count($0.slot) < (inFirstHalf ? ($0.limit + 1) / 2 : $0.limit) }
    }

    func hasRoom(_ load: Load) -> Bool {
        count(JobSlot(load: load, place: .cluster)) < clusterLimit(of: load)
    }

    /// Returns whether a job could start on a server, and in those of its directories.
    func hasRoom(_ load: Load, on server: ConnectedServer, in used: Set<DirectoryID> = []) -> Bool {
        hasRoom(load) && canMeet(demand(of: load, on: server, in: used))
    }

    mutating func take(_ slots: [JobSlot]) {
        for slot in slots { holders[slot, default: 0] += 1 }
    }

    mutating func release(_ slots: [JobSlot]) {
        for slot in slots {
            let left = count(slot) - 1
            assert(left >= 0, "a job frees only the load that it took")
            holders[slot] = left > 0 ? left : nil
        }
    }
}
