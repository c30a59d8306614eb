import Allocation
import Model
import ReplicaControl

/// The rules, defaults and servers of a cluster that decide what becomes of an arriving volume.
struct ArrivalSettings: Sendable {
    let rules: RuleTable
    let defaultReplication: ReplicaPlacement
    let scheduler: SchedulerSettings
    /// By disk type, the size from which ``SchedulerSettings/encodeAfter`` applies to a volume.
    private(set) var fullSizes: [String: Double] = [:]
    /// The servers that take new data, by disk type.
    private(set) var servers: [String: [ConnectedServer]] = [:]

    init(_ planner: Planner<some ClusterMap>, defaultReplication: ReplicaPlacement) {
        let map = planner.map
        rules = map.catalog.rules
        self.defaultReplication = defaultReplication
        scheduler = planner.scheduler.settings
        for server in map.connectedServers where !map.isDrained(server) {
            for type in server.diskTypes {
                servers[type, default: []].append(server)
                let limit = Double(map.volumeSizeLimit(on: server.key, diskType: type))
                fullSizes[type] = min(fullSizes[type] ?? .infinity, limit * Intake.nearlyFullShare)
            }
        }
    }
}

/// Predicts where an arriving volume is created, and which steps ``LifeCycle`` will take at its
/// age.
///
/// A volume of unknown age is expected to take every step.
struct Destination {
    /// How the volume is stored after its steps.
    enum Form: Equatable {
        case plain
        case encoded(ShardRatio)
        case tiered
    }

    let replication: ReplicaPlacement
    /// The disk type on which the copy is written.
    let firstDiskType: String
    /// The disk type on which the volume stays.
    let diskType: String
    private(set) var form = Form.plain
    /// Why a step that is due cannot run: there is no object store, or there are too few servers.
    private(set) var obstacle: String?
    /// The disk type to which the volume moves early if its own fills up.
    let overflowType: String?
    /// Whether the volume is tiered early if its disk fills up.
    let overflowsToTier: Bool

    init(of volume: ArrivingVolume, _ settings: ArrivalSettings) {
        let rule = settings.rules.rule(for: volume.collection)
        func isDue(_ seconds: UInt64?) -> Bool {
            seconds.map { $0 <= (volume.ageSeconds ?? .max) } ?? false
        }
        let inherited = InheritedStep(from: volume.sourceBase, under: rule, settings.scheduler)
        replication = volume.replication ?? rule?.replication ?? settings.defaultReplication
        let copies = replication.copies
        // The empty string is the default disk type.
        let ownType = volume.diskType ?? rule?.diskType ?? ""
        // The rule's target disk type counts only if enough servers have it for all replicas.
        let moveTo = rule?.moveTo.flatMap {
            (settings.servers[$0]?.count ?? 0) >= copies ? $0 : nil
        }
        let isMoveDue = inherited == .encode || isDue(rule?.moveAfterSeconds)
        diskType = isMoveDue ? moveTo ?? ownType : ownType
        // An old volume skips the fast disks, which it would only pass through.
        firstDiskType = volume.diskType == nil && volume.ageSeconds != nil ? diskType : ownType
        overflowType = moveTo == diskType ? nil : moveTo
        let servers = settings.servers[diskType] ?? []
        let hasStore = servers.contains(where: \.hasObjectStore)
        overflowsToTier = rule?.tierAfterSeconds != nil && hasStore

        if inherited == .tier || isDue(rule?.tierAfterSeconds) {
            if hasStore {
                form = .tiered
            } else {
                obstacle = "no server has an object store: add [tier] to their security.toml"
            }
            return
        }
        // Unless the rule sets its own age, a volume is encoded when it is nearly full and has had
        // no upload for `quiet` seconds.
        let quiet = settings.scheduler.encodeAfter.map { UInt64($0.components.seconds) }
        let isFull = Double(volume.bytes) >= (settings.fullSizes[diskType] ?? .infinity)
        let isEncodeDue =
            rule?.encodeAfter == nil ? isFull && isDue(quiet) : isDue(rule?.encodeAfterSeconds)
        guard isEncodeDue || inherited == .encode, (rule?.moveTo ?? diskType) == diskType else {
            return
        }
        let ratio = rule?.shards ?? settings.scheduler.encodeRatio
        // No server may hold more shards than the parity can replace.
        let needed = (ratio.total + ratio.parity - 1) / ratio.parity
        let footprint = Footprint(bytes: volume.liveBytes, files: volume.files)
        // A volume with several replicas is encoded only if that saves space.
        if servers.count < needed {
            obstacle = "\(ratio) shards need \(needed) servers: add servers, or change -shards"
        } else if copies == 1
            || footprint.encoded(ratio, copies: ThinSetting.usualCopies.lowerBound)
                < footprint.plain(copies: copies)
        {
            form = .encoded(ratio)
        }
    }

    /// Whether the volume will be moved, encoded or tiered after it has arrived.
    var hasStep: Bool { form != .plain || firstDiskType != diskType }
}

extension ArrivingVolume {
    /// The room that one replica takes when it has arrived.
    var replicaSize: UInt64 { Footprint(bytes: bytes, files: files).plain(copies: 1) }
}
