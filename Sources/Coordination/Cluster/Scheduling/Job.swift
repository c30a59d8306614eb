package import Allocation
package import Model
package import ReplicaControl

/// An operation on one volume, requested by an operator, a tool or an assign.
package enum JobRequest: Sendable, Hashable {
    /// Creates the volume on the given servers within `timeout`.
    ///
    /// `isNamed` says that a client has named the replication, and not left it to the cluster.
    case create(
        VolumeInfo, on: [ServerKey], preallocate: UInt64, timeout: Duration, isNamed: Bool = false)
    /// Moves a replica; `from` defaults to the only replica, `to` to the emptiest eligible server.
    case move(from: ServerKey?, to: ServerKey?)
    /// Moves every replica to a disk of the given type.
    case changeDiskType(String)
    /// Replaces missing replicas now, without the repair delay.
    case repair
    case setReplication(ReplicaPlacement)
    /// Lets the member on this server take writes alone, until a repair has added another.
    case degrade(to: ServerKey)
    /// Adds a replica to the members after an external tool, such as SeaweedFS's shell, copied it.
    case join(ServerKey)
    /// Deletes the replica on one server.
    ///
    /// `isTool` marks a request from an external tool, such as SeaweedFS's shell. A tool's request
    /// does not wait for the admin lock, and may delete the volume's last replica.
    case remove(ServerKey, RemovalRule, isTool: Bool)
    /// Deletes a replica that cannot be opened, and that the catalog does not list.
    case discard(ServerKey)
    /// Deletes the volume; disconnected servers delete their replicas when they return.
    case delete
    /// Deletes the volume, unless a replica belongs to a different collection.
    case deleteInCollection(String)
    /// Merges diverged members, and optionally the unlisted replica on the server `including`.
    case merge(including: ServerKey?)
    /// Accepts the loss of the missing members, and continues with the connected members.
    ///
    /// If no member is connected, the replica on the given server becomes a member.
    case accept(ServerKey?)
    /// Removes a volume without connected replicas from the catalog, until a replica reappears.
    case forget
    /// Compacts the volume if a replica's garbage ratio exceeds `threshold`.
    ///
    /// `isAutomatic` marks a request from the periodic vacuum.
    case vacuum(threshold: Double, isAutomatic: Bool)
    /// Compares the members, and reports them if they differ.
    case audit
    /// Moves the volume's data into shards; the default ratio is the present or the configured one.
    ///
    /// `force` converts SeaweedFS's shards even if some are missing. `domain` replaces the failure
    /// domain that the volume has now.
    case encode(ShardRatio?, force: Bool, domain: FailureDomain? = nil)
    /// Turns an encoded volume into a plain one; `force` gives up what cannot be restored.
    case decode(force: Bool)
    /// Has every holder read its shards.
    case verifyShards
    /// Moves the volume's data into the object store.
    case tier
    /// Deletes the shards that neither the catalog nor a replica names.
    case discardShards
    /// Gives up resuming a failed upload, so that its objects can be pruned.
    case discardUpload
}

/// The condition under which a replica may be deleted.
package enum RemovalRule: Sendable, Hashable {
    /// The remaining replicas were verified, and contain everything in the deleted replica.
    case proof
    /// The volume server confirms that the replica is empty.
    case ifEmpty
    case force
}

/// The changes that a ``Reconfiguration`` makes when it moves a volume to a new epoch.
package struct MemberChange: Sendable, Hashable {
    /// The server whose replica becomes a member.
    package var add: ServerKey?
    package var drop: [DirectoryID] = []
    package var replication: ReplicaPlacement?
    /// Whether the change may leave too few members to accept writes.
    package var permitsFewer = false
    /// Whether the only member that stays takes writes, although the setting asks for more.
    var goesAlone = false
    /// Whether to merge the members, along with the replica on `mergeSource` if that is set.
    package var merges = false
    package var mergeSource: ServerKey?
    /// Whether the leader merges a ``LateReplica`` by itself, which it brings up to date afterwards.
    var isLateMerge = false
    /// The encodings to retire, which no member that stays may name in its reply to the fence.
    package var retire: [EncodingID] = []
    /// Whether `replication` is raised for an encoded volume, or restored for a decoded one.
    var transition: Transition?
    /// The new failure domain of an encoded volume.
    var domain: FailureDomain?

    enum Transition { case toEncoded, toPlain }

    /// Whether nothing is asked for beyond a new epoch with the members that respond.
    var isEmpty: Bool { self == MemberChange() }
}

/// One part of a job.
///
/// If a step is interrupted, which can happen at any point, ``Checker`` later finishes or cleans up
/// its work.
package enum Step: Sendable, Hashable {
    /// Commits a catalog change, unless the volume's row has changed since the job was planned.
    case record(CatalogChange)
    case create([ServerKey], preallocate: UInt64, timeout: Duration)
    /// Copies the volume to a server, where the new replica has the role `joining`.
    case copy(to: ServerKey, diskType: String)
    /// Has a member's server move it to another of its directories.
    case moveToDirectory(from: DirectoryID, to: DirectoryID)
    /// Brings a non-member replica up to date without pausing writes.
    case catchUp(ServerKey)
    case reconfigure(MemberChange)
    /// Tells inactive replicas why they are inactive, and where to forward reads.
    case notify([DirectoryID: Standby])
    /// Computes the members' fingerprints: the per-file hashes by which replicas are compared.
    case prepare
    /// Replaces the members' damaged files.
    case heal
    /// Compares the members without pausing writes.
    case audit
    /// Counts the files and deletes of a non-member replica that the members lack.
    case compare(DirectoryID)
    /// Verifies that no data would be lost by deleting the replicas in the given directories.
    case verify(without: [DirectoryID])
    /// Deletes the replica in a directory; no other step deletes replicas.
    case remove(DirectoryID, RemovalRule)
    /// Changes the replication setting on members whose servers do not support directives.
    case configure(ReplicaPlacement)
    case compact(threshold: Double)
    /// Waits for uploads whose file ids were assigned before the job began.
    case pause(Duration)
    case erasure(ErasureStep)
    /// Plans further steps, and inserts them after this one.
    case plan(Goal)

    /// The step's name in job listings.
    package var name: String {
        switch self {
        case .record: "record"
        case .create: "create"
        case .copy, .moveToDirectory: "copy"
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
        case .compact: "compact"
        case .pause: "pause"
        case .erasure(let step): step.name
        case .plan: "plan"
        }
    }
}

/// A sequence of steps on one volume, and its progress.
package struct Job: Sendable {
    package typealias Kind = JobKind

    package internal(set) var id = 0
    package let volume: VolumeID
    package internal(set) var kind: Kind
    /// The originating request, or `nil` if the scheduler started the job itself.
    package internal(set) var request: JobRequest?
    package internal(set) var steps: [Step] = []
    /// The index of the step under way.
    package internal(set) var position = 0
    package internal(set) var state = JobState.waiting
    package internal(set) var collection = ""
    package internal(set) var diskType = ""
    /// The disk type that a move leaves, if it is not ``diskType``.
    var formerDiskType: String?
    /// The directories between which a replica moves within its server.
    var directories: (from: DirectoryID, to: DirectoryID)?
    /// The servers from which and to which the job copies or moves a replica.
    package internal(set) var source, target: ConnectedServer?
    /// The volume's size, and how much of it is copied.
    package internal(set) var bytes: UInt64 = 0
    package internal(set) var copied: UInt64 = 0
    package internal(set) var stepProgress = StepProgress()
    /// The space that the volume takes now and after an encode, with its indexes.
    package internal(set) var diskBytes: (before: UInt64, after: UInt64)?
    /// When the job was requested, started and ended, in Unix seconds, for display.
    package internal(set) var asked: UInt64 = 0
    package internal(set) var begun, ended: UInt64?
    /// The start and end on the monotonic clock, for computing rates.
    package internal(set) var begunAt, endedAt: Duration?
    /// The reason that the job failed or is waiting.
    package internal(set) var error = ""
    /// Whether the job is waiting only for other jobs, and so is certain to start.
    package internal(set) var isQueued = true
    package internal(set) var failure: StepError.Kind?
    /// A note for the operator, such as that the replica is leaving its data center.
    package internal(set) var remark = ""
    package internal(set) var hasCompacted = false
    /// The server that failed to create the volume.
    package internal(set) var failedServer: ServerKey?
    package internal(set) var isStopping = false
    /// The ratio of the shards that the job writes, and the servers that receive them.
    package internal(set) var ratio: ShardRatio?
    package internal(set) var shards: [ShardLocation] = []
    /// The replication setting after an encode or decode.
    package internal(set) var replication: ReplicaPlacement?
    /// The shards in which a verification found damage.
    package internal(set) var damagedShards: [ShardLocation] = []
    /// The shards that were connected when a forced decode began.
    var expectedShards: [ObservedShard] = []
    /// The number of files that a forced job could not restore.
    package internal(set) var lostFiles: UInt64 = 0

    /// Whether the job restores the redundancy of a volume that cannot lose another server.
    var isUrgent = false
    /// Whether the job is a step that a collection's rule asks for, and so yields to all others.
    var followsRule = false
    /// Whether a vacuum has found enough garbage and started compacting.
    var isCompacting = false
    /// The Unix second after which the job keeps deleted files; `nil` if it keeps none.
    var undoCutoff: UInt64?
    var load = Load.light
    /// The servers whose concurrency limits the job counts against.
    var servers: [ServerKey] = []
    /// The slots that the running job holds.
    var slots: [JobSlot] = []
    /// The drains that have lasted since the job was planned, and whose disks it therefore avoids.
    var knownDrains: [DirectoryID] = []
    /// The disk space that the job, or its current part, is going to fill.
    var claims: [RoomClaim] = []
    /// The ``Scheduler``'s slot version at which a queued request last found its servers busy.
    var busyAt: Int?
    /// Whether the job has started, and its next part waits for room within the limits of `load`.
    var awaitsSlot = false

    /// Whether an operator has asked for a rewrite, which then drops all garbage.
    var makesDeletesFinal: Bool {
        switch request {
        case .vacuum(_, let isAutomatic)?: !isAutomatic
        case .encode?, .decode?, .tier?: true
        default: false
        }
    }

    package var step: Step? { state == .running && position < steps.count ? steps[position] : nil }

    /// What tells the disks of a move apart: their types if those differ, or else their paths.
    package var disks: (source: String, target: String)? {
        if let formerDiskType {
            return (DiskTypeName.shown(formerDiskType), DiskTypeName.shown(diskType))
        }
        func path(_ id: DirectoryID) -> String {
            source?.directories.first { $0.id == id }?.path ?? ""
        }
        return directories.map { (path($0.from), path($0.to)) }
    }

    /// The change, if committing it is all that this control job does.
    var recordedChange: CatalogChange? {
        guard kind == .record, steps.count == 1, case .record(let change) = steps[0] else {
            return nil
        }
        return change
    }

    /// Whether the job ends so soon by itself that nothing waits for a request to stop it.
    var isBrief: Bool { load == .light && !kind.policy.mayWaitLong }

    /// Whether the job can be cancelled now, leaving at most an unfinished replica or unused
    /// shards behind.
    package var isStoppable: Bool {
        switch step {
        case nil: state == .waiting
        case .copy, .moveToDirectory, .catchUp, .prepare, .heal, .audit, .compare, .compact, .pause,
            .erasure, .plan:
            !isBrief
        default: false
        }
    }

    /// Whether the current step reconfigures the volume, which blocks control jobs.
    var isReconfiguring: Bool {
        switch step {
        case .reconfigure, .create: true
        default: false
        }
    }

    /// Whether the job must wait while a tool holds the admin lock.
    var yieldsToTools: Bool {
        if case .remove(_, _, isTool: true) = request { return false }
        return kind.policy.adminLock == .waits
    }

    init(_ kind: Kind, _ set: ReplicaSet, _ steps: [Step], load: Load = .light) {
        volume = set.id
        self.kind = kind
        self.steps = steps
        self.load = load
        collection = set.row.collection
        diskType = set.diskType
        bytes = set.replicaSize
        if load != .light { servers = set.members.map(\.server.key) }
    }

    init(_ kind: Kind, volume: VolumeID) {
        self.volume = volume
        self.kind = kind
    }
}

/// Why a job cannot start.
package struct Obstacle: Error, Sendable, Hashable, CustomStringConvertible {
    package enum Kind: Sendable {
        /// The condition is transient.
        case busy
        case refused
        /// There is no such volume or replica.
        case notFound
        /// The request is incomplete, or names a server that is not connected.
        case invalid
        /// The job queue is full.
        case overloaded
    }

    package var kind: Kind
    /// What status shows, before a remedy that begins with a harmless command.
    let cause: String
    /// The cause, and for one who has asked for the job, any way out that gives up data.
    package let description: String
    /// Whether the job is blocked only by other jobs.
    private(set) var isQueue = false

    package init(_ kind: Kind, _ cause: String, lastResort: String = "") {
        self.kind = kind
        self.cause = cause
        description = cause + lastResort
    }

    static func queue(_ description: String) -> Obstacle {
        var obstacle = Obstacle(.busy, description)
        obstacle.isQueue = true
        return obstacle
    }
}
