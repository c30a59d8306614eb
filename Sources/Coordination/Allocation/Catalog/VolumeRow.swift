package import Model
package import ReplicaControl

/// The catalog's entry for one replica: its directory and its role.
package struct CatalogReplica: Sendable, Hashable {
    package enum Role: UInt8, Sendable, CaseIterable {
        /// An in-sync replica, which has every acknowledged change.
        case member = 0
        /// A replica that is being created or copied, and has never been a member.
        case joining = 1
        /// A former member that may have missed changes.
        case excluded = 2
        /// A surplus replica, which is being deleted now that the members have been verified.
        case redundant = 3
        /// A deleted replica, remembered so that it is known to be stale if a restored disk has it.
        case retired = 4
    }

    package var directory: DirectoryID
    package var role: Role

    package init(_ directory: DirectoryID, _ role: Role) {
        self.directory = directory
        self.role = role
    }
}

/// The catalog's entry for one volume: its settings, epochs and replicas.
///
/// Stage, mode, epochs and roles change only through the transitions in this file. A commit may
/// combine several, so ``RowInvariant`` checks the result before the leader proposes it.
package struct VolumeRow: Sendable, Hashable {
    /// The volume's place in its life cycle.
    package enum Stage: UInt8, Sendable, CaseIterable {
        /// The replicas are being created, and have not accepted any write.
        case creating = 0
        /// The volume was discovered on servers, and every replica that appears becomes a member.
        case adopting = 1
        case established = 2
        /// The volume was deleted; the row remains so that a returning server cannot resurrect it.
        case deleted = 3
        /// The first replica is being built from SeaweedFS's shards, whose holders still serve reads.
        case converting = 4
    }

    /// The maximum number of retired replicas that a row remembers.
    package static let retiredLimit = 4
    /// The number of epochs that are skipped when members go on without proof that they are current.
    ///
    /// Masters that have lost the catalog see from the gap that an older replica may have more changes.
    package static let unprovenEpochGap: Epoch = 1_000_000

    package var id: VolumeID
    /// The version for compare-and-swap updates; 0 for a row that is not in the catalog.
    package var revision: UInt64 = 0
    package var collection: String
    package private(set) var replication: ReplicaPlacement
    /// Whether the volume's one copy was asked for, so that no ``ReplicationChoice`` raises it.
    package var keepsOneCopy = false
    package var ttl: TimeToLive
    /// The disk type, which is empty for `hdd`.
    package var diskType: String
    package private(set) var stage: Stage
    package private(set) var mode: VolumeMode
    /// The newest epoch that a leader has started.
    package private(set) var epoch: Epoch
    /// The epoch in which the current set of members was committed.
    package private(set) var memberEpoch: Epoch
    /// Whether the replica count is being adjusted to a new replication setting.
    ///
    /// Missing replicas are then added at once, without the delay that precedes a repair.
    package private(set) var isResizing: Bool
    /// Whether the members' contents differ, which forces compatibility mode until they are merged.
    package private(set) var hasDiverged: Bool
    /// The listed replicas, at most one per directory.
    package private(set) var replicas: [CatalogReplica]
    package var encodings = VolumeEncodings()
    /// What is known of the replicas that were given up without a witness.
    ///
    /// Like the roles of former members, it is evidence only while a member vouches.
    package var resumption: Resumption?
    /// The stored fields of a later release, which are written back as they are.
    var unknownFields: [UInt8] = []

    /// Creates a row in any state, as it is stored.
    package init(
        id: VolumeID, collection: String = "", replication: ReplicaPlacement = .single,
        ttl: TimeToLive = .none, diskType: String = "", stage: Stage, mode: VolumeMode,
        epoch: Epoch = 0, memberEpoch: Epoch = 0, isResizing: Bool = false,
        hasDiverged: Bool = false, replicas: [CatalogReplica] = []
    ) {
        self.id = id
        self.collection = collection
        self.diskType = diskType
        self.replication = replication
        self.ttl = ttl
        self.replicas = replicas
        self.stage = stage
        self.mode = mode
        self.epoch = epoch
        self.memberEpoch = memberEpoch
        self.isResizing = isResizing
        self.hasDiverged = hasDiverged
    }

    package init(_ info: VolumeInfo, stage: Stage, mode: VolumeMode, members: [DirectoryID] = []) {
        self.init(
            id: info.id, collection: info.collection, replication: info.replication, ttl: info.ttl,
            diskType: DiskTypeName.inner(info.diskType), stage: stage, mode: mode)
        for directory in members { self[directory] = .member }
    }

    /// What the members have to store beside their own replication setting, to outlive the masters.
    ///
    /// A member that takes changes alone has the setting `000`, however many copies are wanted.
    package var goal: ProtectionGoal? {
        guard encodings.listed.isEmpty, mode == .single, replication.copies > 1 else {
            return encodings.goal
        }
        return ProtectionGoal(.server, plainReplication: replication)
    }

    /// The directories of former members, whose changes the current members are presumed to have.
    package var formerMembers: [DirectoryID] {
        replicas.filter { [.excluded, .redundant, .retired].contains($0.role) }.map(\.directory)
    }

    package var members: [DirectoryID] { directories(.member) }

    package func directories(_ role: CatalogReplica.Role) -> [DirectoryID] {
        replicas.compactMap { $0.role == role ? $0.directory : nil }
    }

    /// Changes the setting; one that is lowered to a single copy is meant to stay so.
    private mutating func change(to setting: ReplicaPlacement) {
        guard setting != replication else { return }
        replication = setting
        keepsOneCopy = setting.copies == 1
    }

    /// The role of a directory's replica; `nil` if the row does not list it.
    package private(set) subscript(directory: DirectoryID) -> CatalogReplica.Role? {
        get { replicas.first { $0.directory == directory }?.role }
        set {
            // Any verdict on a late replica, also that it is unknown, replaces the resumption's.
            resumption?.late.removeAll { $0 == directory }
            if resumption?.late.isEmpty == true { resumption = nil }
            guard self[directory] != newValue else { return }
            if self[directory] == .member { resumption?.noteDeparture(of: directory) }
            replicas.removeAll { $0.directory == directory }
            guard let newValue else { return }
            replicas.append(CatalogReplica(directory, newValue))
            if replicas.count(where: { $0.role == .retired }) > VolumeRow.retiredLimit,
                let oldest = replicas.firstIndex(where: { $0.role == .retired })
            {
                replicas.remove(at: oldest)
            }
        }
    }
}

// MARK: - Stages

extension VolumeRow {
    /// Begins a creation; each server will choose one of its `directories` for its replica.
    ///
    /// The volume inherits the epochs and retired encodings of a `deleted` one with its id.
    package init(
        creating info: VolumeInfo, in directories: [[DirectoryID]], after deleted: VolumeRow? = nil
    ) {
        self.init(info, stage: .creating, mode: directories.count > 1 ? .compatibility : .single)
        expectCopy(in: Array(directories.joined()))
        guard let deleted else { return }
        revision = deleted.revision
        epoch = deleted.epoch
        memberEpoch = deleted.memberEpoch
        encodings.retired = deleted.encodings.retired
        // A server that missed the failed attempt may still make its replica, which must then be deleted.
        if deleted.isAbandoned { expectCopy(in: deleted.directories(.joining)) }
    }

    /// Ends a creation on the servers that have `directories`.
    ///
    /// The replicas are empty and so equal, which lets them begin with epochs.
    package mutating func completeCreation(
        members: [DirectoryID], among directories: [DirectoryID], canFence: Bool
    ) {
        replicas.removeAll { members.contains($0.directory) || directories.contains($0.directory) }
        replicas = members.map { CatalogReplica($0, .member) } + replicas
        stage = .established
        if canFence, members.count > 1 { mode = .epochs }
        // A volume that is created while a server is away gets its last replica without the repair delay.
        resizeAtOnce()
    }

    /// Whether the row stands for a creation that has failed, and not for a deletion.
    package var isAbandoned: Bool { stage == .deleted && memberEpoch == 0 }

    /// Gives up an interrupted creation whose replicas have no files.
    package mutating func abandonCreation() { stage = .deleted }

    /// Begins the adoption of a volume that servers report; a lone replica needs no wait for others.
    ///
    /// `goal` is the ``goal`` that such a replica has stored.
    package init(
        discovered info: VolumeInfo, members: [DirectoryID], epoch: Epoch,
        goal: ProtectionGoal? = nil
    ) {
        self.init(info, stage: .adopting, mode: .compatibility, members: members)
        self.epoch = epoch
        if replication.copies == 1, self.members.count == 1 {
            stage = .established
            mode = .single
            replication = goal?.plainReplication ?? replication
            resizeAtOnce()
        }
    }

    /// Treats the volume as newly discovered, so that its replicas are compared before being
    /// trusted.
    ///
    /// Only members and retired replicas stay listed, and no encoding does.
    package mutating func restartAdoption() {
        encodings.forget()
        resumption = nil
        replicas.removeAll { $0.role != .member && $0.role != .retired }
        stage = .adopting
        mode = .compatibility
        isResizing = false
        hasDiverged = false
    }

    /// Stops making every reported replica a member, and unlists those that appear to be `stale`.
    package mutating func completeAdoption(without stale: [DirectoryID] = []) {
        for directory in stale { self[directory] = nil }
        stage = .established
    }

    /// Begins to build a replica from SeaweedFS's shards, for which `encoding` stands.
    package mutating func beginConversion(from encoding: Encoding) {
        stage = .converting
        replicas = []
        encodings.wasConverted = true
        encodings.list(encoding, isReady: false)
    }

    /// Makes the converted replica the only member; it could have been in any of `directories`.
    package mutating func completeConversion(
        member: DirectoryID, among directories: [DirectoryID], replication: ReplicaPlacement
    ) {
        for directory in directories { self[directory] = nil }
        self[member] = .member
        self.replication = replication
        stage = .established
        mode = .single
        hasDiverged = false
        isResizing = replication.copies > 1
        endEpoch()
    }

    /// Deletes the volume, which condemns its shards, its listed replicas and those in `others`.
    package mutating func delete(including others: [DirectoryID] = []) {
        stage = .deleted
        resumption = nil
        endEpoch()
        encodings.retire(encodings.listed.map(\.encoding.id))
        encodings.resumable = nil
        for directory in others where self[directory] != .member { self[directory] = .redundant }
    }
}

// MARK: - Epochs and modes

extension VolumeRow {
    /// Reserves new epochs for fences, while the members go on in theirs.
    package mutating func beginEpoch(count: Epoch = 1) { epoch += count }

    /// Invalidates the members' current epoch, which triggers a reconfiguration.
    package mutating func endEpoch() {
        epoch += 1
        memberEpoch = epoch
    }

    /// Ends the epoch of members that go on although they may be stale; see ``unprovenEpochGap``.
    private mutating func endEpochWithoutProof() {
        beginEpoch(count: Self.unprovenEpochGap)
        endEpoch()
    }

    /// Moves a row from a backup past the `newest` epoch that replicas know.
    package mutating func catchUp(past newest: Epoch) {
        epoch = newest + 1
        memberEpoch = newest + 1
        resumption = nil
        encodings.forget()
    }

    /// Stops relying on epochs, because a replica that cannot be fenced is about to join.
    package mutating func enterCompatibility() { mode = .compatibility }

    /// Records that the members differ for no known reason, so that none is overwritten.
    package mutating func recordDivergence() {
        mode = .compatibility
        hasDiverged = true
        endEpoch()
    }

    /// Simplifies a volume in compatibility mode of which one member is left.
    ///
    /// If that member can be fenced, a reconfiguration changes the mode instead.
    package mutating func settleLoneMember(canFence: Bool) {
        guard mode == .compatibility, stage == .established, members.count == 1 else { return }
        hasDiverged = false
        guard replication.copies == 1, !canFence else { return }
        mode = .single
        unlistFormerMembers()
    }
}

// MARK: - Members

extension VolumeRow {
    /// Ends a reconfiguration: the replicas that were reconciled in ``epoch`` become the members.
    ///
    /// Other members are excluded, or unlisted if they are `unproven`. The `absorbed` non-members
    /// were merged into the members, and so are known to be stale.
    package mutating func commitMembers(
        _ new: [DirectoryID], unproven: [DirectoryID], absorbed: [DirectoryID], mode: VolumeMode,
        replication setting: ReplicaPlacement?
    ) {
        // In compatibility mode, former members may have changes that the members lack, and the
        // new mode would treat them as stale.
        if self.mode == .compatibility { unlistFormerMembers() }
        for member in members where !new.contains(member) {
            self[member] = unproven.contains(member) ? nil : .excluded
        }
        for directory in new { self[directory] = .member }
        for directory in absorbed { self[directory] = .excluded }
        change(to: setting ?? replication)
        isResizing = (isResizing || setting != nil) && new.count < replication.copies
        self.mode = mode
        memberEpoch = epoch
        stage = .established
        hasDiverged = false
    }

    /// Changes the members or their setting in compatibility mode.
    package mutating func changeMembersWithoutFence(
        adding added: DirectoryID?, dropping dropped: [DirectoryID],
        replication setting: ReplicaPlacement?, hasDiverged: Bool
    ) {
        // A dropped member may have files that the others lack, so it becomes unlisted. Adoption
        // would make it a member again.
        if !dropped.isEmpty { completeAdoption(without: dropped) }
        if let added { self[added] = .member }
        if let setting {
            change(to: setting)
            isResizing = members.count < setting.copies
        }
        mode = .compatibility
        self.hasDiverged = self.hasDiverged || hasDiverged
        endEpoch()
    }

    /// Makes a replica a member without reconciling it, which only compatibility mode allows.
    package mutating func admit(_ directory: DirectoryID) {
        self[directory] = .member
        mode = .compatibility
    }

    /// Follows a member or an excluded replica whose files were moved within its server.
    ///
    /// With epochs, the old directory stays listed as the evidence that the move is known.
    package mutating func followMove(from old: DirectoryID, to new: DirectoryID) {
        self[new] = self[old]
        self[old] = mode == .epochs ? .retired : nil
    }

    /// Returns whether the members are those of `old`, apart from moves that the row has followed.
    ///
    /// Such a move keeps the epoch. A new one would void the epochs that the members have stored,
    /// and after an outage nothing would prove the excluded replicas stale.
    package func hasMembers(of old: VolumeRow) -> Bool {
        members.count == old.members.count
            && old.members.allSatisfy { self[$0] == .member || self[$0] == .retired }
    }

    /// Goes on without some members.
    ///
    /// Unless the remaining members `areCurrent`, all former members become unlisted, because they
    /// may have changes that the remaining ones lack.
    package mutating func abandon(_ missing: [DirectoryID], othersAreCurrent areCurrent: Bool) {
        for directory in missing { self[directory] = .excluded }
        stage = .established
        guard !areCurrent else { return endEpoch() }
        unlistFormerMembers()
        endEpochWithoutProof()
    }

    /// Drops a member that cannot come back, so that its replacement needs no repair delay.
    package mutating func expel(_ member: DirectoryID, isStale: Bool) {
        self[member] = isStale ? .excluded : nil
        isResizing = true
        endEpoch()
    }

    /// Makes a replica the only member.
    ///
    /// The other replicas may be newer. They become unlisted, and so are kept while they have
    /// changes that this one lacks.
    package mutating func accept(_ directory: DirectoryID, replication: ReplicaPlacement) {
        replicas = [CatalogReplica(directory, .member)]
        resumption = nil
        stage = .established
        mode = replication.copies == 1 ? .single : .compatibility
        hasDiverged = false
        change(to: replication)
        isResizing = replication.copies > 1
        endEpochWithoutProof()
    }

    /// Prepares to replace the lost members with a replica that is built from shards.
    ///
    /// The lost members are newer than the shards. One that returns must not be reconciled with
    /// the new replica, and it needs its base for a merge.
    package mutating func beginSalvage() {
        unlistFormerMembers()
        encodings.listed = []
        mode = .compatibility
        endEpochWithoutProof()
    }

    /// Takes over a replication setting without changing the members.
    package mutating func configure(_ setting: ReplicaPlacement) {
        isResizing = setting.copies > max(replication.copies, members.count)
        change(to: setting)
        if mode == .single { mode = .compatibility }
    }

    /// Has the missing replicas, if there are any, added without the repair delay.
    package mutating func resizeAtOnce() { isResizing = members.count < replication.copies }

    package mutating func endResizingIfComplete() {
        if members.count >= replication.copies { isResizing = false }
    }
}

// MARK: - Other replicas

extension VolumeRow {
    /// Lists the directories in which a copy may appear, so that no leader takes it for a member.
    ///
    /// The copy replaces a member whose files have vanished from one of them.
    package mutating func expectCopy(in directories: [DirectoryID]) {
        if members.contains(where: directories.contains) { endEpoch() }
        for directory in directories { self[directory] = .joining }
    }

    /// Keeps a resumption that has not happened yet, with at most the epoch that the members still have.
    package mutating func keepPending(_ pending: Resumption, storedEpoch: Epoch) {
        assert(pending.digest == nil, "the volume has not resumed")
        resumption = pending
        resumption?.epoch = min(pending.epoch, storedEpoch)
    }

    /// Completes a pending resumption, or ends it if the members' content is unknown.
    package mutating func resume(with digest: ReplicaDigest?) {
        guard resumption?.digest == nil else { return }
        if digest == nil { resumption = nil } else { resumption?.digest = digest }
    }

    /// Forgets what is known about a replica, which is then kept unless a comparison shows it stale.
    package mutating func unlist(_ directory: DirectoryID) { self[directory] = nil }

    package mutating func unlistFormerMembers() {
        for directory in formerMembers { self[directory] = nil }
        resumption = nil
    }

    /// Records the proof that the members have all changes of a non-member.
    package mutating func recordStale(_ directory: DirectoryID) { self[directory] = .excluded }

    /// Records that the members were verified, so that a former member can be deleted.
    ///
    /// An unlisted or joining replica keeps its role, in case the deletion fails. The joining role
    /// alone proves a replica stale, whereas the redundant role also needs evidence from a member.
    package mutating func beginRemoval(of directory: DirectoryID) {
        if formerMembers.contains(directory) { self[directory] = .redundant }
    }

    /// Begins an epoch for the deletion of any replica, and unlists it in case the deletion fails.
    ///
    /// The last member stays listed, because the whole row is dropped afterwards.
    package mutating func beginForcedRemoval(of directory: DirectoryID) {
        let isMember = self[directory] == .member
        if isMember { endEpoch() } else { beginEpoch() }
        guard members != [directory], stage != .adopting || isMember else { return }
        self[directory] = stage == .adopting ? .retired : nil
    }

    /// Records that a replica's files are gone.
    package mutating func retire(_ directory: DirectoryID) { self[directory] = .retired }
}
