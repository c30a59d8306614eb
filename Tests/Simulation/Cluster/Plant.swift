import Allocation
import Model
import Platform
import ReplicaControl
import Locks

@testable import Cluster
@testable import Needles
@testable import Replication

/// A planted bug, named after the rule that it breaks.
///
/// It rewrites messages, replies, rows or statuses between the production modules, which know nothing of it.
enum Plant: String, CaseIterable, Sendable {
    /// A fenced replica goes on taking changes.
    case stopAtFence
    /// A change of an earlier epoch is taken.
    case epochCheck
    /// Changes of a key are made in the order in which they arrive.
    case orderPerKey
    /// A member that did not answer counts as having the change.
    case allResponses
    /// A deposed leader's commit replaces a newer row.
    case conditionalCommit
    /// A directive for an earlier life of a replica is carried out.
    case openID
    /// A replica that differs is not reconciled.
    case reconciling
    /// A replica takes every section of keys but the last for equal to its peer's.
    case sections
    /// A member mirrors the replica that is joining.
    case membersAsSource
    /// A restarted replica goes on in its epoch.
    case openInactive
    /// Any replica counts as a witness.
    case witness
    /// Without a witness one member's content is taken.
    case merge
    /// One member goes on alone.
    case twoMembers
    /// A single replica forgets at a restart that it was fenced.
    case singleMark
    /// Invariant 1: syncs do nothing.
    case durability
    /// Invariant 2: a copy that is behind is committed as a member.
    case membership
    /// Invariant 3: the members are not read before a deletion.
    case verification
    /// Invariant 4: a damaged record is reported as absent.
    case damage
    /// Invariant 4: a replica whose index was rebuilt over a gap serves whatever is left.
    case gap
    /// Invariant 5: heartbeats hide changes that other members lack.
    case health
    /// Invariant 6: copies always fail.
    case convergence
    /// A scrub resumes behind records that it has not read.
    case scrub
    /// The scan of an arriving copy overlooks a changed byte.
    case receiptScan
    /// A repair writes what it fetched although the key has changed since.
    case repair
    /// An audit overlooks the changes that other members are coordinating.
    case audit
    /// A reconfiguration takes every difference between witnesses for a failed change.
    case overwrite
    /// A coordinator forgets the changes that reached only some members.
    case partialChanges
    /// An undelete does not check that the file is still deleted.
    case undelete
    /// The leader overlooks that a heartbeat's digest differs.
    case digest
    /// The intake takes a server's condition only from a heartbeat with the full list.
    case deltaCondition
    /// The topology keeps the lookup of a volume whose row has changed.
    case staleEntry
    /// A lookup from the catalog names excluded replicas.
    case lookup
    /// Any unlisted replica takes the place of a missing member on its server.
    case successor
    /// The gate's comparison finds nothing.
    case gate
    /// Any member that returns late counts as having the content with which the others went on.
    case resumption
    /// The gate's comparison overlooks deletes.
    case uniqueDeletes
    /// Former members keep their roles when no member vouches.
    case roles
    /// The leader does not notice a stored epoch above the row's.
    case outdatedCatalog
    /// A replica that is no member is not told while no member is connected.
    case notice
    /// Heartbeats hide the peers at which changes fail.
    case peerHealth
    /// A replica forgets the other members when it restarts.
    case rememberedPeers
    /// A replica without a leader overlooks that a peer has stored a newer epoch.
    case newerEpoch
    /// A server that has left the cluster still takes its replicas for current.
    case leaving
    /// A replica that nobody confirms answers reads by id all the same.
    case readLease
    /// A server's term outlasts the exclusion of the holder from one of their volumes.
    case leaseTerm
    /// A change is begun without asking members that have been quiet.
    case probe
    /// Members do not store an epoch before it is committed.
    case storeEpoch
    /// A member takes part in a merge although another has stored a later epoch.
    case outdatedMember
    /// A disk is not probed while it is idle.
    case idleProbe
    /// The catalog does not keep how a volume has resumed without a late member.
    case lostResumption
    /// The catalog does not keep that a disk was replaced.
    case lostReplacement
    /// Heartbeats hide that a server is that of one disk.
    case diskServer
    /// A late member is merged although the others have vacuumed their deletes.
    case lateMerge
    /// A late replica is merged although two members have gone on without it.
    case failedLateChange
    /// The merge of a late replica goes by append times alone.
    case lateClock
    /// A change without effect leaves no record while a replica is late.
    case unrecordedChange
    /// A member without a stored epoch takes part in a merge.
    case undatedSnapshot
    /// Heartbeats hide that a replica cannot write.
    case hiddenReadOnly
    /// The leader forgets that a volume was healthy when its job began.
    case unplannedWork
    /// The periodic vacuum does not wait for a late replica.
    case earlyVacuum
    /// Heartbeats hide that damage is why a replica cannot be opened.
    case unopenableDamage
    /// The catalog does not keep that a volume's one copy was asked for.
    case namedReplication
    /// The catalog stores 002 for all volumes, whatever the masters' flag says.
    case chosenReplication

    /// Replicas always report their objects as readable.
    case objectStatus
    /// Only the uploader has to see the objects.
    case allMembersFind
    /// A store that does not answer counts as damage.
    case storeOutage
    /// A decode goes on after a record that the store has changed.
    case changedRecord
    /// A prune deletes the objects that the catalog does not list.
    case unlistedObjects
    /// Objects are deleted as soon as they are retired.
    case onlyPruneDeletes
    /// An unfinished upload is never retired.
    case pendingObjects
    /// A prune deletes an upload that the leader may still resume.
    case resumableObjects
    /// A job gives up as soon as a client would.
    case impatientJob
    /// A check counts a listed object as readable.
    case listingAlone
    /// The vacuum rewrites a tiered volume.
    case tieredVacuum

    /// A rebase leaves out the tombstones for deleted files of the base.
    case tombstone
    /// A rebase takes any record of the base with the same key for the replica's file.
    case fingerprint
    /// An identical record from after the encoding began points into the base.
    case appendTime
    /// The table describes the source's data file, and not what the shards hold.
    case tableScan
    /// An encoding becomes ready whatever its holders have found.
    case shardVerification
    /// A shard with another checksum counts as one of the encoding.
    case shardChecksum
    /// A shard is removed although it was verified since the leader saw it.
    case shardToken
    /// A base that cannot be reached counts as damaged.
    case unreachableBase
    /// A rebase of an earlier epoch is carried out.
    case rebaseEpoch
    /// A retirement overlooks the bases that fence replies name.
    case fenceReply
    /// A replica on a retired base stays a member.
    case retiredBase
    /// A forced recovery of the masters keeps the retired encodings.
    case recoveredRetirement
    /// Giving up a member retires its base.
    case acceptedLoss
    /// A forced decode takes the shards of a restarting holder for lost.
    case departedHolder
    /// A conversion overlooks the deletes that only other holders know.
    case journals
    /// A tool's full copy counts as a thin replica.
    case toolCopy
    /// The failure domain is lost with the masters.
    case storedGoal
    /// The leader counts the bytes below `-minFreeSpace` as room.
    case minFreeSpace
    /// Replicas never move between the disks of a server.
    case ownDisks
    /// A move between disks deletes the old data file before the new one is synced.
    case moveSync
    /// The leader takes every server for a machine of its own.
    case host

    /// A step of the life cycle gives a volume the rule's replication.
    case ruleReplication
    /// The members are not read before a step of the life cycle deletes a replica.
    case ruleVerification
    /// A replica counts as moved as soon as its server has a disk of the other type.
    case ruleDiskType
    /// The leader goes on with a rule that was removed.
    case staleRule

    var needsRules: Bool {
        [.ruleReplication, .ruleVerification, .ruleDiskType, .staleRule].contains(self)
    }

    /// What brings the rule into play; empty if only a script does.
    var disturbances: [Disturbance] {
        switch self {
        case .stopAtFence: [.move, .move, .delay, .repetition, .slowDisk]
        // A restarted server has forgotten the versions that would refuse a late change too.
        case .epochCheck: [.repetition, .repetition, .restart]
        case .orderPerKey: [.delay, .repetition]
        case .allResponses, .twoMembers: [.crash, .loss]
        case .conditionalCommit: [.election, .move, .restart, .setReplication]
        case .openID, .openInactive, .witness, .reconciling, .sections: [.restore, .restart]
        case .membersAsSource, .membership: [.move]
        case .merge: [.restore, .outage]
        case .singleMark: [.move]
        case .durability: [.powerCut]
        case .verification: [.move, .move, .damage]
        case .damage: [.damage, .damage, .restore]
        case .gap: [.damageWithoutIndex]
        case .health: [.changeWithoutEpoch]
        case .convergence: [.wipe]
        case .digest, .lookup, .staleEntry: [.move, .restart]
        case .deltaCondition: [.wrongKey, .move]
        case .scrub, .repair: [.damage]
        case .audit: [.slowDisk, .delay]
        case .partialChanges: [.loss, .move]
        case .undelete, .overwrite: [.delay]
        case .successor: [.foreignDisk]
        case .gate: [.foreignDisk, .lateDisk]
        case .roles: [.restoreMembers, .crash, .move]
        case .probe: [.crash]
        case .readLease: [.partition]
        case .ruleReplication, .ruleDiskType, .staleRule: [.delay]
        case .ruleVerification: [.damage]
        default: []
        }
    }

    var placements: [UInt8] {
        switch self {
        case .singleMark, .verification, .ruleVerification, .gap: [0]
        case .readLease: [2]
        default: [1, 1, 2]
        }
    }

    /// The invariants that may notice it.
    var invariants: [Int] {
        switch self {
        case .durability: [1]
        case .membership, .lookup, .staleEntry: [2]
        case .verification, .ruleVerification: [3]
        case .ruleReplication: [15]
        case .ruleDiskType: [17]
        case .staleRule: [18]
        case .damage, .gap: [4]
        case .health, .audit, .overwrite, .partialChanges: [5]
        case .convergence, .scrub: [6]
        case .sections: [1, 2, 6]
        case .repair: [4]
        case .digest, .deltaCondition: [5]
        case .successor, .gate, .resumption: [7]
        case .roles: [5, 7]
        case .probe: [8]
        case .lostResumption, .lostReplacement: [24]
        case .hiddenReadOnly: [25]
        case .unplannedWork: [26]
        case .namedReplication, .chosenReplication: [28]
        case .earlyVacuum, .unopenableDamage: [24]
        // A decoded volume breaks no invariant, so the script has to notice it.
        case .toolCopy: [0]
        case .acceptedLoss: [7]
        case .storedGoal, .host: [13]
        case .minFreeSpace, .ownDisks: [14]
        case .shardVerification, .shardChecksum, .shardToken, .rebaseEpoch, .fenceReply,
            .retiredBase, .recoveredRetirement:
            [9]
        case .tombstone, .fingerprint, .tableScan: [10]
        case .unreachableBase, .departedHolder: [11]
        case .objectStatus, .pendingObjects, .tieredVacuum, .allMembersFind, .impatientJob,
            .listingAlone:
            [0]
        case .resumableObjects: [21]
        case .storeOutage, .changedRecord: [0, 10, 11]
        case .unlistedObjects: [21]
        case .onlyPruneDeletes: [12]
        default: [1, 2]
        }
    }
}

extension World {
    func planted(_ status: ReplicaStatus, of id: VolumeID, at server: Server) -> ReplicaStatus {
        var status = status
        status.base = plantedBase(status, of: id)
        // A heartbeat has the local size only with a base.
        if status.base == nil { status.localSize = 0 }
        if plant == .storedGoal, (register.catalog[id]?.encodings.domain ?? .server) == .server {
            status.goal = status.goal.map {
                ProtectionGoal(.server, plainReplication: $0.plainReplication)
            }
        }
        if plant == .toolCopy, leader?.lockHolder != nil {
            status.base = register.catalog[id]?.encodings.listed.last?.encoding
        }
        if plant == .outdatedMember { status.hasUsedEpochs = false }
        if plant == .undatedSnapshot, status.storedEpoch == 0 {
            status.storedEpoch =
                register.catalog.authority &+ (register.catalog[id]?.memberEpoch ?? 0)
        }
        if plant == .objectStatus { status.objectFault = nil }
        if plant == .witness { status.isWitness = true }
        if plant == .health { status.hasUnreplicatedChanges = false }
        // These replicas have opened alone, which would get them compared in spite of the bug.
        if plant == .outdatedCatalog || plant == .successor, status.phase == .single,
            let row = register.catalog[id],
            row.mode == .epochs || row[server.machine.directory] != .member
        {
            status.phase = .inactive
        }
        if plant == .outdatedCatalog {
            status.storedEpoch = 0
            status.wasActive = false
        }
        guard plant == .successor || plant == .roles, let row = register.catalog[id] else {
            return status
        }
        if plant == .roles {
            status.storedEpoch = register.catalog.authority &+ row.memberEpoch
        } else if row[server.machine.directory] == .member {
            // The leader would otherwise unlist the new member again.
            status.movedFrom = 0
        } else if row[server.machine.directory] == nil {
            let directories = register.catalog.directories
            status.movedFrom =
                row.members.first { directories[$0]?.url == server.machine.address.http }?.bits ?? 0
        }
        return status
    }

    func planted(_ reply: ChangeOutcome<Void>) -> ChangeOutcome<Void> {
        if plant == .allResponses, case .failure(.indeterminate) = reply {
            .success(())
        } else {
            reply
        }
    }

    func planted(_ stamp: ChangeStamp, of operation: Operation, at server: Server) -> ChangeStamp {
        guard plant == .epochCheck || plant == .orderPerKey,
            let replica = server.volumes[operation.volume].flatMap(server.host.replica)
        else { return stamp }
        var stamp = stamp
        if plant == .epochCheck {
            stamp.epoch = replica.state.withLock { $0.stampEpoch }
        } else {
            stamp.version = server.host.versions.withLock { $0.next(wallClock: server.wallClock) }
        }
        return stamp
    }

    func planted(_ read: PeerRead, at server: Server) -> PeerRead {
        var read = read
        if plant == .openID { read.openID = server.status(read.volume)?.openID ?? 0 }
        if plant == .sections, case .differences(var ranges) = read.query,
            let volume = server.volumes[read.volume]
        {
            let own = volume.sectionDigests(overlapping: 0...NeedleKey.max) ?? []
            for section in own.dropLast() {
                guard let index = ranges.firstIndex(where: { $0.keys == section.keys }) else {
                    continue
                }
                ranges[index].digest = ReplicaDigest(sum: section.sum, files: section.files)
            }
            read.query = .differences(ranges)
        }
        if plant == .audit, read.fence == nil, case .changing(_, let epoch) = read.query {
            read.query = .changing([], in: epoch)
        }
        return read
    }

    func planted(_ reply: PeerReadReply) -> PeerReadReply {
        guard plant == .damage else { return reply }
        var reply = reply
        for index in reply.pieces.indices where reply.pieces[index].condition == .damaged {
            reply.pieces[index].condition = .absent
        }
        return reply
    }

    func planted(_ directive: Directive, at server: Server) -> Directive {
        var directive = directive
        plantRepair(directive, at: server)
        if plant == .openID { directive.openID = server.status(directive.volume)?.openID ?? 0 }
        if plant == .changedRecord, case .rebase(var rebase) = directive.action {
            rebase.acceptsLoss = true
            directive.action = .rebase(rebase)
        }
        if plant == .lateClock, case .reconcile(var plan) = directive.action {
            plan.keepsOwnFrom = nil
            directive.action = .reconcile(plan)
        }
        if plant == .unrecordedChange, case .activate(var activation) = directive.action {
            activation.recordsEveryChange = false
            directive.action = .activate(activation)
        }
        if plant == .rebaseEpoch, case .rebase = directive.action {
            directive.epoch = server.status(directive.volume)?.epoch ?? 0
        }
        if plant == .overwrite || plant == .partialChanges, case .fence = directive.action,
            let replica = server.volumes[directive.volume].flatMap(server.host.replica)
        {
            let keys: Set<NeedleKey>? = plant == .overwrite ? nil : []
            replica.state.withLock { $0.partialKeys = keys }
        }
        let followsRule = leader?.scheduler.running[directive.volume]?.followsRule == true
        if plant == .verification || (plant == .ruleVerification && followsRule),
            case .heal(let peers, _) = directive.action
        {
            directive.action = .heal(from: peers, readsAll: false)
        }
        return directive
    }

    /// A reply in place of carrying a directive out.
    func plantedReply(to directive: Directive, at server: Server) -> DirectiveReply? {
        guard let plant, let status = server.status(directive.volume) else { return nil }
        var reply = DirectiveReply(status: status)
        switch (plant, directive.action) {
        case (.gate, .compare), (.storeEpoch, .storeEpoch): return reply
        case (.notice, .standBy(let notice)) where notice.witnesses.isEmpty: return reply
        case (.uniqueDeletes, .compare(let peers, _)):
            let others = peers.compactMap {
                machine(at: $0.address.http).server?.contents(directive.volume)
            }
            let own = server.contents(directive.volume) ?? []
            reply.files = UInt64(
                own.indices.count { key in
                    own[key] != .absent && !others.contains { $0[key] == own[key] }
                })
            return reply
        default: break
        }
        guard case .reconcile(let plan) = directive.action else { return nil }
        if plant == .membersAsSource, let source = plan.sources.first, source.fence != nil {
            let outsider = ReplicaPeer(
                address: server.machine.address, openID: status.openID, fence: source.fence)
            let reverse = Directive(
                volume: directive.volume, openID: source.openID, epoch: directive.epoch,
                action: .reconcile(Reconciliation(.mirror, sources: [outsider])))
            let host = machine(at: source.address.http).server?.host
            timeline.spawn { _ = try? await host?.perform(reverse) }
            timeline.after(20 * millisecond) { self.touch(directive.volume) }
        }
        let isSkipped = plant == .reconciling || (plant == .merge && plan.rule == .merge)
        return isSkipped ? reply : nil
    }

    /// What Raft makes of a proposal; nothing if its leader was deposed.
    func planted(_ change: CatalogChange, by proposer: Leader) -> CatalogChange? {
        checkAudit(change, by: proposer)
        if plant == .lostReplacement, case .putDirectory(var row) = change {
            row.replacedAt = nil
            return .putDirectory(row)
        }
        if plant == .chosenReplication, case .replaceChoice(let old, _) = change {
            let choice = ReplicationChoice(ReplicaPlacement(stored: 2), coversExisting: true)
            return .replaceChoice(old, with: choice)
        }
        guard plant != nil, case .put(var row) = change else {
            return proposer === leader ? change : nil
        }
        guard proposer === leader else {
            guard plant == .conditionalCommit else { return nil }
            timeline.after(pick(1...8) * second) { [self, row] in
                var row = row
                row.revision = register.catalog[row.id]?.revision ?? 0
                propose(.changeCatalog([.put(row)]))
                leader?.catalog = register.catalog
                leader?.noteCommitted(.put(row))
                noteCommit(of: row.id)
            }
            return nil
        }
        plantRetirement(in: &row, by: proposer)
        if plant == .namedReplication { row.keepsOneCopy = false }
        if plant == .lostResumption { row.resumption = nil }
        if plant == .lateMerge, let known = register.catalog[row.id]?.resumption,
            row.resumption?.dataFiles == []
        {
            row.resumption?.dataFiles = known.dataFiles.map { $0 &+ 1 }
        }
        if plant == .failedLateChange, row.resumption?.hadTwoMembers == true,
            let member = row.members.first,
            let volume = machine(with: member)?.server?.volumes[row.id]
        {
            row.resumption?.dataFiles = [
                Resumption.dataFile(in: member, revision: volume.info.compactRevision)
            ]
            row.resumption?.end = volume.info.size
        }
        if plant == .ruleReplication, proposer.scheduler.running[row.id]?.followsRule == true,
            let replication = proposer.catalog.rules.rule(for: row.collection)?.replication
        {
            row.configure(replication)
        }
        if plant == .membership, row.stage == .established {
            let current = row.members.first.flatMap(machine(with:))?.server?.contents(row.id)
            for machine in machines where row[machine.directory] == .joining {
                guard let own = machine.server?.contents(row.id), own != current else { continue }
                let others = row.replicas.filter { $0.directory != machine.directory }
                row = row.with(others + [CatalogReplica(machine.directory, .member)])
            }
        }
        if plant == .singleMark {
            // The mark matters only if the source of a move restarts out of the masters' reach.
            for machine in machines where row[machine.directory] == .excluded {
                network.block(from: machine.number, to: proposer.node, until: now + 3 * second)
                machine.crash()
                machine.start(after: millisecond)
            }
        }
        return .put(row)
    }

    func plantAtOpening(_ id: VolumeID, on server: Server) {
        if plant == .rememberedPeers {
            server.volumes[id]?.replicaFileStore.content.withLock { $0?.peers = [] }
        }
        guard plant == .openInactive || plant == .twoMembers else { return }
        let last = server.machine.directives.map(\.directive).last {
            if case .activate = $0.action { $0.volume == id } else { false }
        }
        guard let last, case .activate(var activation) = last.action,
            let openID = server.status(id)?.openID
        else { return }
        if plant == .twoMembers { activation.peers = [] }
        timeline.spawn { [activation, host = server.host] in
            for action in [Directive.Action.fence(resetsChanges: false), .activate(activation)] {
                _ = try? await host.perform(
                    Directive(volume: id, openID: openID, epoch: last.epoch, action: action))
            }
            self.touch(id)
        }
    }
}
