import Locks
import Model
import ReplicaControl

@testable import Cluster
@testable import Needles
@testable import Replication
@testable import Shards

/// Builds the reports of a simulated server, as `VolumeService` does for a real one.
struct Reporter {
    /// The slots of a directory, unless its machine has another limit.
    private static let usualSlots = 24

    private unowned let server: Server
    /// The directories that the leader is draining, as of its last response.
    var closedDirectories: Set<String> = []
    /// The table lasts from report to report, because the composer skips the pages that two share.
    private var replicas = ReplicaTable()
    private var listed: [VolumeID] = []

    init(of server: Server) { self.server = server }

    private var machine: Machine { server.machine }
    private var world: World { server.world }

    /// Returns what a heartbeat would say now.
    mutating func makeReport() -> ServerReport {
        var report = identity
        report.absences = server.absences
        report.condition.closedDirectories = closedDirectories
        let damaged = server.damagedVolumes.filter { server.absences[$0] == .failed }.sorted()
        if !damaged.isEmpty, world.plant != .unopenableDamage {
            let path = machine.directories[0].path
            report.condition.problems = [
                DirectoryProblem(.unopenable, in: path, "damaged", volumes: damaged)
            ]
        }
        if world.plant != .peerHealth, world.buckets?.plant != .brokenLinkUnreported {
            report.condition.peerFailures = server.host.peerFailures
        }
        if world.hasErasure { report.shards = server.shardTable }
        report.unconvertedShards = server.seaweedFS?.entries ?? []
        report.site = server.host.site.obeyed
        addSpace(to: &report, replicaCounts: addReplicas(to: &report))
        guard server.outage.isNoticed else { return report }
        report.absences = [:]
        for number in machine.directories.indices { report.withdraw(directory: number) }
        return report
    }

    private var identity: ServerReport {
        var report = ServerReport(
            id: machine.directories[0].name, url: machine.address.http, publicURL: "",
            grpcPort: machine.address.grpcPort, dataCenter: machine.location.dataCenter,
            rack: machine.location.rack, directorySlots: [], volumes: [])
        report.directoryIDs = machine.directories.map(\.name)
        report.directoryPaths = machine.directories.map(\.path)
        report.hostID = world.plant == .host ? "" : machine.hostID
        report.networkID = ""
        if machine.isDiskServer, world.plant != .diskServer { report.ownDisk = OwnDisk() }
        report.level = .current
        report.hasObjectStore = true
        return report
    }

    /// Lists the open replicas, and returns how many each directory has.
    private mutating func addReplicas(to report: inout ServerReport) -> [Int] {
        let host = server.host
        let open = server.openVolumes
        let statuses = open.map { host.status(of: $0) }
        for id in host.knownVolumes { host.forgetIfClosed(id) }
        var counts = machine.directories.map { _ in 0 }
        let before = exchange(&listed, with: [])
        for (volume, status) in zip(open, statuses) {
            guard var status else { continue }
            status.history.deletes = volume.state.withLock { $0.deleteLog }.reported
            guard !server.isOver(volume) else {
                report.absences[volume.id] = .expired
                continue
            }
            let directory = machine.directory(of: volume.id).id
            let number = machine.directories.firstIndex { $0.id == directory } ?? 0
            var info =
                world.rules?.planted(volume.info, on: machine) ?? world.plantedInfo(of: volume)
            info.diskID = UInt32(number)
            if world.plant == .hiddenReadOnly {
                info.readOnlyReason = nil
                info.readOnlyCanDelete = false
            }
            if world.buckets?.plant == .namesLookEmpty, volume.kind.holdsNames {
                info.fileCount = 0
                info.size = 8
            }
            replicas[volume.id] = ListedReplica(
                info: info, status: world.planted(status, of: volume.id, at: server))
            if volume.hold != .none { report.condition.heldVolumes.insert(volume.id) }
            listed.append(volume.id)
            counts[number] += 1
        }
        for id in before where !listed.contains(id) { replicas[id] = nil }
        report.replicas = replicas
        return counts
    }

    private func addSpace(to report: inout ServerReport, replicaCounts: [Int]) {
        let isFull = server.space.reason != nil || server.outage.isNoticed
        for (number, directory) in machine.directories.enumerated() {
            let type = directory.diskType
            let isClosed = closedDirectories.contains(directory.name)
            let slots = isFull ? replicaCounts[number] : machine.slotLimits[type] ?? Self.usualSlots
            report.directorySlots.append(DirectorySlots(diskType: type, maxVolumes: slots))
            var room = world.planted(machine.room(in: number))
            // The leader tells a full disk from a read-only one by its reserve.
            if server.space.reason != nil { room.lendsReserve = !server.hasReadOnlyDisk }
            if isClosed { room.isOpen = false }
            report.rooms.append(room)
            guard !isClosed else { continue }
            // A disk without a size has no free bytes of its own, and is either full or empty.
            let isSized = !machine.sizes.isEmpty
            report.diskSpace[type, default: DiskSpace()].total +=
                isSized ? machine.sizes[number] : room.freeBytes
            report.diskSpace[type]?.free += isFull && !isSized ? 0 : room.freeBytes
        }
    }
}
