import Allocation
package import Model
import Platform
package import ReplicaControl

/// The health issues of one volume: how its reported replicas differ from the catalog.
package struct VolumeHealth: Sendable {
    /// How many seconds apart a volume's replicas may expire and still count as expiring together.
    private static let expirySlack: UInt64 = 60

    package let set: ReplicaSet
    package let state: VolumeSchedulingState?
    package let job: Job?
    package private(set) var issues: [VolumeIssue] = []
    /// Whether ``issues`` leaves out some that are only stages of ``PlannedWork``.
    private(set) var isInTransition = false

    package init(
        _ set: ReplicaSet, _ map: some ClusterMap, _ scheduler: Scheduler, _ conditions: Conditions
    ) {
        self.init(
            set, state: scheduler.states[set.id], job: scheduler.running[set.id],
            acceptedID: map.acceptedVolumeID, conditions)
        // A tool's lock can hold the work up for any time.
        guard !issues.isEmpty, let members = scheduler.plannedWork[set.id],
            conditions.lockHolder == nil || job?.yieldsToTools == false
        else { return }
        let work = PlannedWork(
            set: set, state: state, job: job, catalog: map.catalog, formerMembers: members)
        isInTransition = issues.contains(where: work.explains)
        issues.removeAll(where: work.explains)
    }

    /// Returns whether a volume is fully replicated, free of issues, and neither being created nor
    /// deleted.
    ///
    /// The result does not depend on the time or on scheduler state, so it can be cached.
    package static func hasNoIssue(_ set: ReplicaSet, in map: some ClusterMap) -> Bool {
        guard set.isLive, set.isWhole, !set.replicatesWithoutEpochs else { return false }
        let anyTime = Conditions(now: .zero, wallSeconds: 0)
        return VolumeHealth(set, state: nil, job: nil, acceptedID: map.acceptedVolumeID, anyTime)
            .issues.isEmpty
    }

    private init(
        _ set: ReplicaSet, state: VolumeSchedulingState?, job: Job?, acceptedID: VolumeID,
        _ conditions: Conditions
    ) {
        self.set = set
        self.state = state
        self.job = job
        guard set.isLive else {
            if set.row.stage == .deleted { checkDeleted() }
            if set.row.stage == .converting { add(.converting) } else { checkShards() }
            return
        }
        if set.id > acceptedID { add(.notAdopted) }
        guard !hasExpired(conditions) else {
            add(.expired)
            return
        }
        checkMembership()
        // A volume that is being created has no data to check yet.
        guard job?.kind != .create else { return }
        for member in set.members { checkMember(member) }
        if hasLostFiles { add(.filesLost) }
        checkMode()
        checkNonMembers()
        checkShards()
    }

    /// The severity of the worst issue, or `nil` if there is none.
    package var severity: Severity? { issues.map(\.kind.severity).max() }
    package var isHealthy: Bool { !issues.contains { $0.kind.severity.isFault } }

    /// Whether the volume is repaired only after an operator has accepted its connected replicas.
    package var mayBeStale: Bool { ReplicaEvidence(self.set).mayMembersBeStale }

    /// Whether enough members can write, and reach each other, for the volume to take a change.
    package var takesChanges: Bool {
        let able = self.set.responsive.filter { !$0.info.isReadOnly }.map(\.server)
        let needed = self.set.row.mode == .compatibility ? self.set.wanted : self.set.quorum
        return self.set.hasSource
            && able.contains { one in able.count { !$0.failsWith(one) } >= needed }
    }

    package func has(_ kind: VolumeIssue.Kind) -> Bool { issues.contains { $0.kind == kind } }

    package func issues(in directory: DirectoryID) -> [VolumeIssue] {
        issues.filter { $0.directory == directory }
    }

    /// Why a replicated volume is in compatibility mode, or `nil` if it is not.
    package var compatibilityCause: CompatibilityCause? {
        guard set.isLive, set.replicatesWithoutEpochs else { return nil }
        if !set.isWeed { return .legacyServer }
        if set.row.hasDiverged { return .diverged }
        if set.canLeaveCompatibility { return .comparison }
        if !set.isWhole || set.responsive.count < set.members.count { return .missingMember }
        return set.members.contains { $0.status?.hasFingerprints == false } ? .fingerprints : .hints
    }

    private mutating func add(
        _ kind: VolumeIssue.Kind, _ replica: ObservedReplica? = nil, count: UInt64 = 0
    ) {
        issues.append(VolumeIssue(kind: kind, directory: replica?.directory, count: count))
    }

    /// Returns whether the TTL has run out on all members.
    ///
    /// One expired member is not enough, because a replica restored from a backup expires early.
    private func hasExpired(_ conditions: Conditions) -> Bool {
        guard !set.row.ttl.isNone, case let missing = set.missing, !missing.isEmpty,
            missing.allSatisfy({ $0.absence == .expired })
        else { return false }
        return set.members.allSatisfy {
            VolumeExpiry(ttl: set.row.ttl.seconds, lastWrite: $0.info.modifiedAtSecond)?
                .isExpected(by: conditions.wallSeconds + VolumeHealth.expirySlack) == true
        }
    }

    /// Adds the issues that concern the number of members and where they are.
    private mutating func checkMembership() {
        if set.members.isEmpty {
            add(set.replicas.contains { $0.observed != nil } ? .onlyStale : .lost)
        } else if !set.isWhole {
            add(.underReplicated)
        }
        if set.members.count > set.wanted {
            add(.overReplicated)
        } else if set.members.count > 1, !set.isWellPlaced {
            add(.misplaced)
        }
    }

    /// Adds the issues of one member.
    private mutating func checkMember(_ member: ObservedReplica) {
        let info = member.info
        let row = set.row
        if let status = member.status {
            if status.damagedFiles > 0 { add(.damaged, member, count: UInt64(status.damagedFiles)) }
            if let fault = status.objectFault, fault != .unchecked {
                add(fault.isLoss ? .objectsLost : .storeUnreachable, member)
            }
            if status.isIncomplete { add(.incomplete, member) }
            if status.isScrubOverdue { add(.scrubOverdue, member) }
            if status.hints > 0 { add(.hints, member, count: UInt64(status.hints)) }
        }
        if member.server.isSilent {
            add(.silent, member)
        } else if row.mode == .epochs, member.status?.hasUnreplicatedChanges == true {
            add(.unreplicatedChanges, member)
        } else if !set.isActive(member) || ReplicaEvidence(set).newestEpoch(of: member) > row.epoch
            || set.awaitsStatus(of: member)
            || row.isStranded(member)
        {
            add(state?.failing.contains(member.directory) == true ? .failing : .inactive, member)
        } else if info.collection != row.collection || info.ttl != row.ttl
            || (info.replication != row.replication
                && set.members.count >= row.replication.writeQuorum)
        {
            // A lone replica keeps its replication until a second one has joined.
            add(.settingsDiffer, member)
        }
        if set.failingPeer(of: member) != nil { add(.peerFailure, member) }
        if info.isReadOnly { add(member.isMarkedReadOnly ? .marked : .readOnly, member) }
    }

    /// Whether some damage cannot be repaired from the members that are connected.
    private var hasLostFiles: Bool {
        let members = self.set.members
        let incomplete = members.count { $0.status?.isIncomplete == true }
        let sound = members.count {
            $0.status?.isIncomplete != true && ($0.status?.damagedFiles ?? 0) == 0
        }
        guard sound == 0, !members.isEmpty else { return false }
        if members.count == 1 || incomplete == members.count { return true }
        // The members may have different files damaged. A repair that achieves anything resets the
        // count of tries, so a second try means that the last one found nothing to copy.
        return state?.errors[.heal] == nil && (state?.backOffs[.heal]?.tries ?? 0) > 1
    }

    /// Adds the issues of a volume that is in compatibility mode.
    private mutating func checkMode() {
        guard let cause = compatibilityCause, !set.members.isEmpty else { return }
        if set.row.hasDiverged {
            add(.diverged)
        } else if cause == .comparison || cause == .fingerprints, set.members.count > 1 {
            add(.unverified)
        }
        add(.compatibility)
    }

    /// Adds the issues of non-member replicas, provided there is a member to compare them with.
    private mutating func checkNonMembers() {
        guard !set.members.isEmpty else { return }
        for replica in set.replicas where replica.role != .member {
            guard let observed = replica.observed else { continue }
            if replica.role == .joining, job?.target?.key == observed.server.key { continue }
            if ReplicaEvidence(set).provesStale(observed) {
                add(.stale, observed)
            } else if let count = state?.uniqueFiles(in: replica.directory, of: set) {
                add(count == 0 ? .stale : .uniqueFiles, observed, count: count)
            } else {
                add(.uncompared, observed)
            }
        }
    }

    /// Adds the issues of an encoded volume's shards and thin replicas.
    private mutating func checkShards() {
        guard !set.shards.isEmpty || !set.row.encodings.isEmpty else { return }
        for base in set.shardSets {
            if !base.isReadable {
                add(.shardsLost, count: UInt64(base.readableCount))
            } else if case let missing = base.missing, !missing.isEmpty {
                add(.shardsMissing, count: UInt64(missing.count))
            }
            let damaged = base.damaged.map(\.directory)
            for directory in Set(damaged).sorted() {
                let count = UInt64(damaged.count { $0 == directory })
                issues.append(VolumeIssue(kind: .shardDamaged, directory: directory, count: count))
            }
            if !ShardPlacement(base, set.row.encodings.domain).keepsRule { add(.shardsMisplaced) }
            if base.copies.contains(where: \.status.isScrubOverdue) { add(.scrubOverdue) }
        }
        if !set.members.isEmpty, set.needsRaisedReplication, set.row.mode != .compatibility {
            add(.encoding)
        } else if set.hasTooFewThinReplicas {
            add(.underProtected)
        }
        if case let count = set.unlistedShards.count, count > 0 {
            add(.unlistedShards, count: UInt64(count))
        }
    }

    /// Adds an issue for each replica that is left of a deleted volume.
    private mutating func checkDeleted() {
        for replica in set.replicas {
            guard let observed = replica.observed else { continue }
            // A retired replica was already removed, so this one may be another volume with its id.
            let isUnexpected = replica.role == nil || (replica.role == .retired && job == nil)
            add(isUnexpected && observed.info.files > 0 ? .orphan : .stale, observed)
        }
    }
}
