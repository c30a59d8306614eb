import Allocation
import Cluster
import Log
import Model
import Raft
import Locks
import Testing
import ReplicaControl

@testable import Master

/// Logs nothing.
let silent = Logger.silent

/// A master without a network side that leads a cluster in memory.
func makeCore(
    state: MemoryCluster = MemoryCluster(), volumeSizeLimitMB: UInt64 = 1,
    change: (inout MasterConfiguration) -> Void = { _ in }
) async throws -> MasterCore {
    let core = try makeMember(state, 1, volumeSizeLimitMB: volumeSizeLimitMB, change: change)
    try await core.awaitCatalog()
    await settled { core.remainingKeys > 0 }
    return core
}

/// A master without a network side, one of a cluster in memory.
func makeMember(
    _ cluster: MemoryCluster, _ node: NodeID, volumeSizeLimitMB: UInt64 = 1,
    change: (inout MasterConfiguration) -> Void = { _ in }
) throws -> MasterCore {
    var configuration = MasterConfiguration(directory: "/nowhere")
    configuration.volumeSizeLimitMB = volumeSizeLimitMB
    configuration.seed = 7
    configuration.warmUpTimeout = .milliseconds(200)
    configuration.unknownVolumeIDs = 0...0
    configuration.firstKeys = 0...0
    configuration.extendTimeouts()
    change(&configuration)
    let core = MasterCore(
        configuration: configuration, consensus: MemoryConsensus(cluster, node), logger: silent)
    core.start()
    return core
}

/// Waits until something holds, at most ten seconds.
func settled(sourceLocation: SourceLocation = #_sourceLocation, _ isSettled: () -> Bool) async {
    for _ in 0..<5000 where !isSettled() { try? await Task.sleep(for: .milliseconds(2)) }
    #expect(isSettled(), sourceLocation: sourceLocation)
}

/// An assign of the default kind.
func assignRequest(
    _ collection: String = "", count: UInt64 = 1, replication: String = "000",
    dataCenter: String = ""
) throws -> AssignRequest {
    var request = AssignRequest(
        layout: RequestedLayout(
            LayoutKey(
                collection: collection, replication: try ReplicaPlacement(parsing: replication))))
    request.count = count
    request.constraint.dataCenter = dataCenter
    return request
}

extension MasterConfiguration {
    /// Other tests may keep all threads busy for many seconds, and fake servers send no periodic heartbeats.
    mutating func extendTimeouts() {
        growthTimeout = .seconds(300)
        reportTimeout = .seconds(3600)
        allocationTimeouts = allocationTimeouts.map { _ in .seconds(300) }
    }
}

extension Heartbeat {
    /// The complete heartbeat of a server.
    init(_ report: ServerReport) {
        self.init(
            server: ServerIdentity(
                id: report.id, url: report.url, publicURL: report.publicURL,
                grpcPort: report.grpcPort, dataCenter: report.dataCenter, rack: report.rack,
                directories: Set(report.directoryIDs.filter { !$0.isEmpty }),
                disks: report.directoryIDs))
        condition = report.condition
        paths = report.directoryPaths
        maxVolumes = report.maxVolumes
        for (number, slots) in report.directorySlots.enumerated() {
            directorySlots[UInt32(number)] = slots
        }
        for (number, room) in report.rooms.enumerated() { rooms[UInt32(number)] = room }
        volumes = report.volumes
        diskSpace = report.diskSpace
        level = report.level
        statuses = report.statuses
        absences = report.absences
        shards = ShardUpdate.group(report.shards.all, removed: nil)
        markedReadOnly = Set(report.replicas.all.filter(\.isMarked).map(\.info.id))
        largestKey =
            report.volumes.map(\.maxKey).filter { $0 < ServerReport.masterKeyLimit }.max() ?? 0
    }
}

extension ServerLink {
    /// The link of a server that has no stream.
    init(_ server: FakeServer) { self.init(connection: 0, peer: server) }
}

extension Topology {
    /// Creates a topology in which each server has reported a range of volumes.
    init(acceptedVolumeID: VolumeID, servers: KeyValuePairs<String, ClosedRange<VolumeID>>) {
        self.init(volumeSizeLimit: 1 << 20, acceptedVolumeID: acceptedVolumeID)
        for (url, ids) in servers {
            let server = FakeServer(url)
            for id in ids { server.add(VolumeInfo(id: id)) }
            report(server.report, from: server)
        }
        while !outdated.isEmpty { updateOutdated() }
    }

    /// Takes a heartbeat, which must not be refused.
    mutating func report(_ report: ServerReport, from server: FakeServer) {
        do {
            try take(Heartbeat(report), from: ServerLink(server))
        } catch {
            Issue.record("\(error)")
        }
    }

    mutating func disconnect(_ id: String) {
        if let key = serverKey(id) { disconnect(key) }
    }

    /// Commits the rows of the reported volumes, as the scheduler would.
    mutating func adopt() {
        let ids = replicaServers.keys.sorted()
        for row in ids.compactMap({ ReplicaSet($0, in: self)?.row }) { catalog.apply(.put(row)) }
        update(ids)
    }
}

extension MasterCore {
    var remainingKeys: UInt64 { shared.withLock { $0.leader?.keys.remaining ?? 0 } }
    var growths: [GrowthCoordinator.Growth] { growth.inFlight }

    /// Takes a server's heartbeat; from then on it sends one after each call, until it is disconnected.
    func report(_ report: ServerReport, from server: FakeServer) async throws {
        server.state.withLock { state in
            state.heartbeat = { [weak self, weak server] in
                guard let self, let server else { return }
                change { shared in
                    guard shared.topology.serverKey(server.id) != nil else { return }
                    shared.topology.report(server.report, from: server)
                    shared.stateVersion += 1
                }
            }
        }
        try await take(Heartbeat(report), from: ServerLink(server))
        noteSent(authority: topology.catalog.authority, to: report.id, on: 0)
    }

    func disconnected(_ id: String) { change { $0.topology.disconnect(id) } }
}
