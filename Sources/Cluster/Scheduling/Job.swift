package import Allocation
package import Model
package import ReplicaControl

/// What an operator, a tool or an assign asks of one volume.
package enum JobRequest: Sendable, Hashable {
    /// Creates it on these servers, which get `timeout` to do so.
    case create(VolumeInfo, on: [ServerKey], preallocate: UInt64, timeout: Duration)
    /// Moves a replica; without `from` the only one, and without `to` to the emptiest eligible server.
    case move(from: ServerKey?, to: ServerKey?)
    /// Replaces missing replicas now, without the repair delay.
    case repair
    case setReplication(ReplicaPlacement)
    /// Makes a replica that a tool has copied a member.
    case join(ServerKey)
    /// Deletes one replica. A tool's request ignores the admin lock, and is force for the last replica.
    case remove(ServerKey, RemovalRule, isTool: Bool)
    /// Deletes a replica that cannot be opened, and that the catalog does not list.
    case discard(ServerKey)
    /// Deletes the volume, also on servers that are away, when they return.
    case delete
    /// The same, unless a replica belongs to another collection than this one.
    case deleteInCollection(String)
    /// Makes members that differ equal; `including` also takes the files of an unlisted replica.
    case merge(including: ServerKey?)
    /// Goes on without the missing members; with that replica in their place, if none is connected.
    case accept(ServerKey?)
    /// Gives up a volume that has no connected replica. It is adopted again if it returns.
    case forget
    /// Compacts it if a replica has more than this share of garbage.
    case vacuum(threshold: Double, isAutomatic: Bool)
    /// Compares the members, and reports them if they differ.
    case audit
}

/// What allows deleting a replica.
package enum RemovalRule: Sendable, Hashable {
    /// The replicas that stay were read and verified, and have all that it has.
    case proof
    /// Its server finds it empty.
    case ifEmpty
    case force
}

/// How a reconfiguration changes a volume.
package struct MemberChange: Sendable, Hashable {
    /// The server whose replica becomes a member.
    package var add: ServerKey?
    package var drop: [PlaceID] = []
    package var replication: ReplicaPlacement?
    /// The members that remain may be too few to take changes.
    package var permitsFewer = false
    /// The members are merged, with the replica on `mergeSource` if there is one.
    package var merges = false
    package var mergeSource: ServerKey?
}

/// One part of a job.
///
/// Each can be interrupted at any point, and leaves a state that the checkers resolve.
package enum Step: Sendable, Hashable {
    /// Commits a row, unless the catalog has changed since it was planned.
    case record(CatalogChange)
    case create([ServerKey], preallocate: UInt64, timeout: Duration)
    /// Copies the volume to a server, where it is joining.
    case copy(to: ServerKey)
    /// Brings a replica that is no member up to date while the volume takes changes.
    case catchUp(ServerKey)
    case reconfigure(MemberChange)
    /// Tells replicas that are not active why, and who answers in their place.
    case notify([PlaceID: Standby])
    /// Computes the members' fingerprints.
    case prepare
    /// Replaces the members' damaged files.
    case heal
    /// Compares the members while they take changes.
    case audit
    /// Counts the files and deletes that only a replica which is no member has.
    case compare(PlaceID)
    /// Proves that the volume can do without these replicas.
    case verify(without: [PlaceID])
    /// The only step that deletes a replica.
    case remove(PlaceID, RemovalRule)
    /// Sets the replication on members that take no directives.
    case configure(ReplicaPlacement)
    /// Ends a hold that an earlier release's move left on a member.
    case resume(PlaceID)
    case compact(threshold: Double)
    /// Lets uploads arrive that were assigned before the job began.
    case pause(Duration)

    /// Its name in listings.
    package var name: String {
        switch self {
        case .record: "record"
        case .create: "create"
        case .copy: "copy"
        case .catchUp: "catchUp"
        case .reconfigure: "reconfigure"
        case .notify: "notify"
        case .prepare: "prepare"
        case .heal: "heal"
        case .audit: "audit"
        case .compare: "compare"
        case .verify: "verify"
        case .remove: "remove"
        case .configure: "configure"
        case .resume: "resume"
        case .compact: "compact"
        case .pause: "pause"
        }
    }
}

/// Work on one volume.
package struct Job: Sendable {
    /// Why it runs.
    package enum Kind: String, Sendable, CaseIterable {
        case record, reconfigure, notify
        case create, repair, rejoin, join, move, drain, balance, placement, replication
        case prepare, heal, audit, compare, merge, accept, forget
        case cleanup, remove, delete, expire, vacuum

        /// It keeps a volume running, so it may run beside another job of that volume, and is not listed.
        package var isControl: Bool { self == .record || self == .reconfigure || self == .notify }
        /// It takes a replica from one server to another.
        package var isMove: Bool { [.move, .drain, .balance, .placement].contains(self) }
    }

    package internal(set) var id = 0
    package let volume: VolumeID
    package internal(set) var kind: Kind
    /// `nil` for a job that a checker began.
    package internal(set) var request: JobRequest?
    package internal(set) var steps: [Step] = []
    /// The index of the step under way.
    package internal(set) var position = 0
    package internal(set) var state = JobState.waiting
    package internal(set) var collection = ""
    package internal(set) var diskType = ""
    /// The server that a replica leaves or is copied from, and the one that it goes to.
    package internal(set) var source, target: ServerFacts?
    /// The volume's size, and how much of it is copied.
    package internal(set) var bytes: UInt64 = 0
    package internal(set) var copied: UInt64 = 0
    /// Unix seconds, for display.
    package internal(set) var asked: UInt64 = 0
    package internal(set) var begun, ended: UInt64?
    /// Monotonic time, for rates.
    package internal(set) var begunAt, endedAt: Duration?
    /// Why it failed or waits.
    package internal(set) var error = ""
    /// Whether it waits only for its turn, and so is certain to start.
    package internal(set) var isQueued = true
    /// The kind of that error, once it has failed.
    package internal(set) var failure: StepError.Kind?
    /// What an operator should know about it, such as that it leaves its data center.
    package internal(set) var remark = ""
    /// Whether a vacuum has compacted the volume.
    package internal(set) var hasCompacted = false
    /// The server that failed to create the volume.
    package internal(set) var failedServer: ServerKey?
    package internal(set) var isStopping = false

    /// Whether a vacuum has found enough garbage to go on.
    var isCompacting = false
    var load = Load.light
    /// The servers whose limits it counts against.
    var servers: [ServerKey] = []

    /// The step under way.
    package var step: Step? { state == .running && position < steps.count ? steps[position] : nil }

    /// Whether it can still be given up without a trace but a joining replica.
    package var isStoppable: Bool {
        switch step {
        case nil: state == .waiting
        case .copy, .catchUp, .prepare, .heal, .audit, .compare, .compact, .pause: true
        default: false
        }
    }

    /// Whether it is reconfiguring the volume, so that no control job may.
    var isReconfiguring: Bool {
        switch step {
        case .reconfigure, .create: true
        default: false
        }
    }

    /// Whether it has to wait while a tool holds the admin lock.
    var yieldsToTools: Bool {
        if case .remove(_, _, isTool: true) = request { return false }
        return kind.isMove || [.repair, .cleanup, .remove, .replication].contains(kind)
    }

    init(_ kind: Kind, _ set: ReplicaSet, _ steps: [Step], load: Load = .light) {
        volume = set.id
        self.kind = kind
        self.steps = steps
        self.load = load
        (collection, diskType) = (set.row.collection, set.row.diskType)
        bytes = set.members.map(\.info.size).max() ?? 0
        if load != .light { servers = set.members.map(\.server.key) }
    }

    init(_ kind: Kind, volume: VolumeID) {
        self.volume = volume
        self.kind = kind
    }
}

/// What a job costs; each kind has limits of its own.
enum Load: Sendable, Hashable, CaseIterable {
    /// Commits and directives.
    case light
    /// Differences between replicas.
    case differences
    /// Reads a whole volume.
    case scan
    /// Copies a whole volume.
    case transfer
    case compaction

    /// Jobs at a time, in the cluster and on one server.
    var limits: (cluster: Int, server: Int) {
        switch self {
        case .light: (1024, 1024)
        case .differences: (64, 16)
        case .scan: (32, 2)
        case .transfer: (8, 2)
        case .compaction: (8, 1)
        }
    }
}

/// Why a job cannot start.
package struct Obstacle: Error, Sendable, Hashable, CustomStringConvertible {
    package enum Kind: Sendable {
        /// It passes by itself.
        case busy
        case refused
        /// There is no such volume or replica.
        case notFound
        /// The request is incomplete, or names a server that is not connected.
        case invalid
        /// Too many jobs wait.
        case overloaded
    }

    package var kind: Kind
    package var description: String
    /// Only other jobs are in the way.
    private(set) var isQueue = false

    package init(_ kind: Kind, _ description: String) {
        self.kind = kind
        self.description = description
    }

    static func queue(_ description: String) -> Obstacle {
        var obstacle = Obstacle(.busy, description)
        obstacle.isQueue = true
        return obstacle
    }
}
