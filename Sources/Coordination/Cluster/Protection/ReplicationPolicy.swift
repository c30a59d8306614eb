package import Allocation
package import Model
import ReplicaControl

/// Decides the cluster's default replication, and which existing volumes follow it.
///
/// A choice is always obeyed. Without one, three machines get three copies if that costs next to
/// nothing, and otherwise the operator is asked. The policy has no state of its own, so a new
/// leader goes on where the last one has stopped.
package struct ReplicationPolicy<Map: ClusterMap> {
    /// The most bytes that a cluster has while it counts as nearly empty.
    package static var byteLimit: UInt64 { 256 << 20 }
    /// The most volumes that it has, which also bounds the work of a verdict.
    static var volumeLimit: Int { 1000 }
    /// The setting that the leader takes by itself.
    private static var automatic: ReplicaPlacement { ReplicaPlacement(stored: 2) }
    /// The settings with three copies, the most advisable first.
    ///
    /// Other data centers come last, because every write would wait for them.
    private static var advisable: [UInt8] { [20, 11, 2, 110, 101, 200] }

    /// What the leader has to do about the default replication.
    package enum Verdict: Sendable, Equatable {
        /// There is a choice, or there are too few machines to need one.
        case settled
        /// The catalog lacks what a flag says.
        case store(ReplicationChoice)
        /// Nobody has chosen, and the leader takes this setting.
        case take(ReplicationChoice)
        /// Nobody has chosen, and the leader may not, for this reason.
        case ask(String)
        /// Nobody has chosen, and the question waits for the end of an upgrade.
        case postponed
    }

    private let map: Map

    /// Creates the policy for what the leader knows now.
    package init(_ map: Map) { self.map = map }

    // MARK: The default

    /// Returns what has to be done now.
    package func verdict(_ conditions: Conditions) -> Verdict {
        let flags = map.replicationFlags
        if let given = flags.given { return verdict(onFlag: given) }
        guard map.catalog.replicationChoice == nil, flags.implied == nil,
            map.catalog.rules["*"].replication == nil, machineCount >= Self.automatic.copies
        else { return .settled }
        // With fewer machines, the flag of a master that has just joined could stop all uploads.
        if let given = flags.ofFollowers { return verdict(onFlag: given) }
        guard map.catalog.storesChoices, map.connectedServers.allSatisfy(\.isUpgraded) else {
            return .postponed
        }
        if conditions.isWarmingUp { return .ask("volume servers are still reconnecting") }
        if let obstacle { return .ask(obstacle) }
        guard flags.areComplete else { return .ask("the leader has yet to hear from all masters") }
        return .take(ReplicationChoice(Self.automatic, coversExisting: true))
    }

    private func verdict(onFlag setting: ReplicaPlacement) -> Verdict {
        guard map.catalog.storesChoices, setting != map.catalog.replicationChoice?.setting else {
            return .settled
        }
        // A restart must not set off copies of any size, so a flag is only for new volumes.
        return .store(ReplicationChoice(setting, coversExisting: false))
    }

    /// Returns the change of the catalog that the verdict asks for, if any.
    func change(_ conditions: Conditions) -> CatalogChange? {
        switch verdict(conditions) {
        case .store(let new), .take(let new):
            .replaceChoice(map.catalog.replicationChoice, with: new)
        case .settled, .ask, .postponed: nil
        }
    }

    /// The number of machines that take new data.
    package var machineCount: Int { servers.onePerMachine.count }

    /// The setting to suggest to an operator, which keeps three copies on these machines.
    package var suggestion: ReplicaPlacement {
        let places = servers.onePerMachine.map(\.location)
        return Self.advisable.map(ReplicaPlacement.init(stored:))
            .first { $0.fit(places) == $0.copies } ?? Self.automatic
    }

    private var servers: [ConnectedServer] {
        map.connectedServers.filter { !$0.isSilent && !map.isDrained($0) }
    }

    /// Why the leader may not take ``automatic`` by itself.
    private var obstacle: String? {
        guard map.catalog.volumeCount <= Self.volumeLimit else {
            return "the cluster has more than \(Self.volumeLimit) volumes"
        }
        var bytes: UInt64 = 0
        var raised: [ReplicaSet] = []
        // Uploads that name no disk type need the usual one, if the cluster has it.
        var diskTypes = Set(servers.contains { $0.diskTypes.contains("") } ? [""] : [String]())
        for rule in map.catalog.rules.all where rule.replication == nil {
            diskTypes.formUnion([rule.diskType, rule.moveTo].compactMap(\.self))
        }
        for id in map.volumeIDs {
            guard let set = ReplicaSet(includingShards: id, in: map),
                set.isLive || set.hasOnlyShards || set.row.stage == .converting
            else { continue }
            guard let size = set.members.map(\.info.size).max(), !set.isProvisional else {
                return "the size of volume \(id) is not known"
            }
            guard size <= Self.byteLimit - bytes else {
                return "the cluster holds more than \(Self.byteLimit >> 20) MiB"
            }
            bytes += size
            guard hasOneCopyByDefault(set.row) else { continue }
            raised.append(set)
            diskTypes.insert(set.row.diskType)
        }
        if diskTypes.isEmpty { diskTypes = Set(servers.flatMap(\.diskTypes)) }
        return diskTypes.sorted().lazy.compactMap { type in
            lackOfMachines(with: type, for: raised.filter { $0.row.diskType == type })
        }.first
    }

    /// Returns why a rack cannot hold three copies of the volumes on one type of disk.
    ///
    /// Every rack has to, because the machines of one that cannot would get no more data.
    private func lackOfMachines(with diskType: String, for volumes: [ReplicaSet]) -> String? {
        let copies = Self.automatic.copies
        let holders = servers.filter { $0.diskTypes.contains(diskType) }
        let disk = diskType.isEmpty ? "" : " with a disk of type \(DiskTypeName.shown(diskType))"
        let racks = Array(Dictionary(grouping: holders, by: \.location).values)
        guard !racks.isEmpty, racks.allSatisfy({ $0.onePerMachine.count >= copies }) else {
            return "\(Self.automatic) needs \(copies) machines\(disk) in each rack"
        }
        let fits = racks.allSatisfy { rack in
            rack.filter { hasRoom(on: $0, diskType, for: volumes) }.onePerMachine.count >= copies
        }
        return fits ? nil : "fewer than \(copies) machines\(disk) have room for all volumes"
    }

    private func hasRoom(on server: ConnectedServer, _ diskType: String, for volumes: [ReplicaSet])
        -> Bool
    {
        let capacity = map.capacity(of: server.key, diskType: diskType)
        let incoming = volumes.filter { $0.replica(on: server.key) == nil }
        let bytes = incoming.reduce(0) { $0 + ($1.members.first?.info.size ?? 0) }
        // The copies must leave slots for new buckets, or a third machine would stop uploads.
        let hasSlots =
            capacity.freeVolumes - incoming.count >= max(1, capacity.maxVolumes / 4)
            || map.mayAddSlots(on: server.key, diskType: diskType)
        return !capacity.isClosed && capacity.maxVolumes > 0 && hasSlots
            && (capacity.freeBytes ?? .max) >= bytes
    }

    // MARK: Existing volumes

    /// Returns whether a plain volume has one copy although nobody has asked for that.
    ///
    /// The names of a bucket follow its data instead; see ``NamesProtection``.
    package func hasOneCopyByDefault(_ row: VolumeRow) -> Bool {
        row.replication.copies == 1 && !row.keepsOneCopy && row.encodings.listed.isEmpty
            && !CollectionKind(row.collection).holdsNames && !isRuled(row)
    }

    /// The setting that such volumes get; `nil` if they stay as they are.
    package var settingOfExisting: ReplicaPlacement? {
        guard let choice = map.catalog.replicationChoice, choice.coversExisting,
            choice.setting == map.defaultReplication
        else { return nil }
        return choice.setting
    }

    /// Updates ``VolumeRow/keepsOneCopy`` with what the leader has learned since the volume's creation.
    func review(_ row: inout VolumeRow) {
        guard row.replication.copies == 1 else { return }
        if map.hasTakenDefaultUploads(row.id) {
            // Uploads that name 000 share their volumes with those that rely on the default.
            row.keepsOneCopy = false
        } else if settingOfExisting != nil, row.revision == 0 || isRuled(row) {
            // The choice was not made for the data of a server that joins later, nor for what a
            // collection has gathered under a rule that is removed one day.
            row.keepsOneCopy = true
        }
    }

    private func isRuled(_ row: VolumeRow) -> Bool {
        map.catalog.rules.rule(for: row.collection)?.replication != nil
    }
}

extension ClusterMap {
    /// Returns ``ReplicationPolicy/change(_:)``, for a caller that does not know the map's type.
    func replicationChange(_ conditions: Conditions) -> CatalogChange? {
        ReplicationPolicy(self).change(conditions)
    }
}
