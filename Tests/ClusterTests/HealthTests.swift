import Allocation
import CatalogSupport
import Model
import ReplicaControl
import Testing

@testable import Cluster

/// A catalog with volume 1 on the servers `a` and `b`, and a third server `c`.
private struct FixedMap: ClusterMap {
    var catalog = Catalog()
    var legacyMembership = LegacyMembership()
    var drains: [DirectoryID] = []
    let acceptedVolumeID: VolumeID = 100
    let volumeSizeLimit: UInt64 = 1 << 20
    var connectedServers: [ConnectedServer] = [0, 1, 2].map { FixedMap.server($0) }
    struct Report {
        var server: ConnectedServer
        var directory: DirectoryID
        var info: VolumeInfo
        var status: ReplicaStatus?
        var isMarkedReadOnly = false
    }

    var open: [Report] = []
    var absences: [ServerKey: Absence] = [:]
    var conditions = Conditions(now: .seconds(100), wallSeconds: 1_000_000)
    private let scheduler = Scheduler(
        SchedulerSettings(repairDelay: nil, balanceInterval: nil, vacuumInterval: nil))

    static let names = ["a", "b", "c"]

    static func server(_ key: ServerKey, isSilent: Bool = false, isLegacy: Bool = false)
        -> ConnectedServer
    {
        ConnectedServer(
            key: key, id: names[key], address: PeerAddress(host: names[key], port: 1, grpcPort: 2),
            location: Location(dataCenter: "dc", rack: "r"), directories: [(names[key], "/data")],
            level: isLegacy ? .basic : .current, isSilent: isSilent)
    }

    init(replication: String = "001", ttl: String = "") throws {
        catalog.enable(authority: 1)
        let info = VolumeInfo(
            id: 1, replication: try ReplicaPlacement(parsing: replication),
            ttl: try TimeToLive(parsing: ttl), fileCount: 1, modifiedAtSecond: 1_000_000)
        var row = VolumeRow(info, stage: .established, mode: .epochs)
        var status = ReplicaStatus(openID: 1)
        status.phase = .active
        status.isWitness = true
        status.hasFingerprints = true
        for server in connectedServers {
            catalog.apply(.putDirectory(server.directories[0]))
            guard server.key < 2 else { continue }
            row.force(.member, for: server.directories[0].id)
            open.append(
                Report(
                    server: server, directory: server.directories[0].id, info: info, status: status)
            )
        }
        catalog.apply(.put(row))
    }

    func server(_ key: ServerKey) -> ConnectedServer? { connectedServers.first { $0.key == key } }
    func server(holding directory: DirectoryID) -> ConnectedServer? {
        connectedServers.first { $0.directories[0].id == directory }
    }
    var replicationFlags: ReplicationFlags { ReplicationFlags() }
    func hasTakenDefaultUploads(_ id: VolumeID) -> Bool { false }
    func capacity(of server: ServerKey, diskType: String) -> Capacity { Capacity() }
    func disks(of server: ServerKey, diskType: String) -> [DiskRoom] { [] }
    func replicas(of id: VolumeID) -> [ObservedReplica] {
        open.map {
            ObservedReplica(
                server: $0.server, directory: $0.directory, info: $0.info, status: $0.status,
                isMarkedReadOnly: $0.isMarkedReadOnly)
        }
    }
    func volumes(on server: ServerKey) -> [VolumeID] {
        open.filter { $0.server.key == server }.map(\.info.id)
    }
    func shards(of id: VolumeID) -> [ObservedShard] { [] }
    func unconvertedHolders(of id: VolumeID) -> [UnconvertedHolder] { [] }
    func directoryRows(of server: ConnectedServer) -> [DirectoryRow] { server.directories }
    func preferredVolumeSize(on server: ServerKey, diskType: String) -> UInt64? { nil }
    func lacksSlots(forVolumesLike info: VolumeInfo) -> Bool { false }
    var lacksRoomForUploads: Bool { false }
    func mayAddSlots(on server: ServerKey, diskType: String) -> Bool { false }
    func isKnownHealthy(_ id: VolumeID) -> Bool { false }
    var volumeIDs: [VolumeID] { Set(catalog.volumeIDs + open.map(\.info.id)).sorted() }
    func shardVolumes(on server: ServerKey) -> [VolumeID] { [] }
    func absence(of id: VolumeID, on server: ServerKey) -> Absence? { absences[server] }

    var health: Health { Health(self, scheduler, conditions) }
    var issues: Set<VolumeIssue.Kind> { Set(health.findings.keys) }
    var drainStates: [DrainHealth] { DrainHealth.all(self, scheduler, conditions) }

    mutating func edit(_ body: (inout VolumeRow) -> Void) throws {
        var row = try #require(catalog[1])
        body(&row)
        catalog.apply(.put(row))
    }

    mutating func disconnect(_ key: ServerKey) {
        connectedServers.removeAll { $0.key == key }
        open.removeAll { $0.server.key == key }
    }

    /// Gives `c` a replica too.
    mutating func add(_ role: CatalogReplica.Role?) throws {
        var replica = open[0]
        replica.server = FixedMap.server(2)
        replica.directory = DirectoryID("c")
        open.append(replica)
        try edit { $0.force(role, for: DirectoryID("c")) }
    }

    mutating func drain(_ name: String) {
        drains = DrainKey.server(id: name, directories: [name]).sorted()
    }
}

@Suite("Health is the difference between catalog and observation") struct HealthTests {
    @Test func damageIsALossOnlyIfNoMemberCanRepairIt() throws {
        var map = try FixedMap()
        func isLost(afterRepairs count: Int) throws -> Bool {
            var scheduler = Scheduler(
                SchedulerSettings(repairDelay: nil, balanceInterval: nil, vacuumInterval: nil))
            var note = VolumeSchedulingState()
            for _ in 0..<count { note.backOffs[.heal, default: BackOff()].add(.heal, now: .zero) }
            scheduler.states[1] = note
            let set = try #require(ReplicaSet(1, in: map))
            return VolumeHealth(set, map, scheduler, map.conditions).severity == .unreadable
        }
        map.open[0].status?.damagedFiles = 1
        #expect(try !isLost(afterRepairs: 2))
        map.open[1].status?.damagedFiles = 1
        #expect(try !isLost(afterRepairs: 1) && isLost(afterRepairs: 2))
        map.open.removeLast()
        #expect(try isLost(afterRepairs: 0))
        map = try FixedMap()
        for number in 0...1 {
            map.open[number].status?.isIncomplete = true
            #expect(try isLost(afterRepairs: 0) == (number == 1))
        }
    }

    @Test func anExcludedReplicaIsMissedUntilItIsReplaced() throws {
        var map = try FixedMap()
        let away = map.open[1].directory
        map.disconnect(1)
        try map.edit { $0.force(.excluded, for: away) }
        #expect(map.health.absentServers.map(\.members) == [1])
    }

    @Test func aLostVolumeStaysAFault() throws {
        var map = try FixedMap()
        #expect(map.health.isHealthy && map.issues.isEmpty)
        map.disconnect(0)
        #expect(map.issues == [.underReplicated])
        map.disconnect(1)
        #expect(map.issues == [.lost] && !map.health.isHealthy)
        #expect(map.health.absentServers.map(\.members) == [1, 1])
        try map.edit { $0.force(.deleted) }
        #expect(map.health.isHealthy && map.health.absentServers.map(\.url) == ["a:1", "b:1"])
    }

    @Test func filesUnderTheIDOfADeletedVolumeAreNotCalledStale() throws {
        var map = try FixedMap()
        try map.edit { $0.force(.deleted) }
        #expect(map.issues == [.stale])
        try map.edit { row in
            for name in ["a", "b"] { row.force(.retired, for: DirectoryID(name)) }
        }
        #expect(map.issues == [.orphan] && !map.health.isHealthy)
    }

    @Test func whatIsUnknownIsNotHealthy() throws {
        let changes: [(VolumeIssue.Kind, (inout FixedMap.Report) -> Void)] = [
            (.inactive, { $0.status?.phase = .suspended }), (.inactive, { $0.status?.epoch = 7 }),
            (.silent, { $0.server = FixedMap.server(0, isSilent: true) }),
            (.hints, { $0.status?.hints = 1 }), (.damaged, { $0.status?.damagedFiles = 1 }),
            (.incomplete, { $0.status?.isIncomplete = true }),
            (.unreplicatedChanges, { $0.status?.hasUnreplicatedChanges = true }),
            (.readOnly, { $0.info.readOnlyReason = "fsync failed" }),
        ]
        for (kind, change) in changes {
            var map = try FixedMap()
            change(&map.open[0])
            #expect(map.issues == [kind] && !map.health.isHealthy, "\(kind)")
        }
        var map = try FixedMap()
        map.conditions.isWarmingUp = true
        #expect(!map.health.isHealthy)
        #expect(try FixedMap(replication: "010").issues == [.misplaced])
    }

    @Test func aMarkAndCompatibilityModeAreNoFaults() throws {
        var map = try FixedMap()
        map.open[0].info.readOnlyReason = "marked read only by an operator"
        #expect(map.issues == [.readOnly])
        map.open[0].isMarkedReadOnly = true
        try map.edit { $0.enterCompatibility() }
        map.open[0].status = nil
        map.open[1].status = nil
        #expect(map.issues.contains(.inactive))
        for key in 0..<2 { map.open[key].server = FixedMap.server(key, isLegacy: true) }
        #expect(map.issues == [.marked, .compatibility] && map.health.isHealthy)
        #expect(map.health.compatibility == [.legacyServer: 1])
        try map.edit { $0.recordDivergence() }
        #expect(!map.health.isHealthy)
    }

    @Test func onlyTheCatalogMakesAReplicaKnownStale() throws {
        for role in [CatalogReplica.Role.retired, .redundant, .excluded, .member, nil] {
            var map = try FixedMap()
            try map.add(role)
            #expect(
                map.issues == [
                    role == nil ? .uncompared : role == .member ? .overReplicated : .stale
                ])
            map.open[2].status?.hasUnreplicatedChanges = true
            #expect(!map.health.isHealthy)
        }
    }

    @Test func oneExpiredReplicaDoesNotExpireTheVolume() throws {
        var map = try FixedMap(ttl: "1h")
        map.open.removeFirst()
        map.absences[0] = .expired
        #expect(map.issues == [.underReplicated])
        map.conditions.wallSeconds += 3600
        #expect(map.issues == [.expired] && map.health.isHealthy)
    }

    @Test func safeToRemove() throws {
        for role in [CatalogReplica.Role.member, .joining, .excluded, .redundant, nil, .retired] {
            var map = try FixedMap()
            map.drain("c")
            #expect(map.drainStates.map(\.isSafeToRemove) == [true])
            try map.add(role)
            #expect(map.drainStates.map(\.isSafeToRemove) == [role == .retired])
            map.disconnect(0)
            #expect(map.drainStates.map(\.isSafeToRemove) == [false])
        }
    }

    @Test func aMemberThatIsNotOpenBlocksADrain() throws {
        var map = try FixedMap()
        map.drain("a")
        map.open.removeFirst()
        map.absences[0] = .unmounted
        #expect(map.drainStates.first?.stuck == [1: "it is unmounted"])
        map.disconnect(0)
        #expect(
            map.drainStates.map(\.url) == ["a:1"] && map.drainStates.first?.isSafeToRemove == false)
    }
}
