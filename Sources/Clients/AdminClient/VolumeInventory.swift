import AdminDocuments
package import ClusterClient
package import Model
import ReplicaControl

/// The volumes of a cluster, connected or not, as far as its leader knows them.
package struct VolumeInventory: Sendable {
    /// The volumes, sorted by id.
    package var volumes: [ListedVolume]
    /// The volumes in SeaweedFS's shards, which are not among ``volumes``.
    package var unconverted: [ListedVolume]
    /// The volumes that are on a connected server, and in neither list, such as those in SeaweedFS's tier.
    package var unserved: [OmittedVolume] = []
    /// A warning that is set if the leader reports unavailable volumes that it cannot describe.
    package var undescribed: String?
    /// The connected volume servers.
    var servers: [PeerAddress] = []
    /// The server of each volume that the leader knows only as not served.
    var unservedHolders: [VolumeID: String] = [:]
    /// A warning that is set if the leader reports differing replicas without their volume ids.
    package var divergence: String?
    /// Whether the leader reports encoded volumes without their ids.
    package var hidesShards = false

    /// ``all`` and ``unserved``, sorted by id.
    package var includingUnserved: [ListedVolume] {
        let others = unserved.map {
            ListedVolume(
                id: $0.name.id, replicas: [], reason: "not served: \($0.reason)", limit: .max,
                unserved: $0)
        }
        return (all + others).sorted { $0.id < $1.id }
    }

    /// A warning that ``all`` is incomplete.
    package var gap: String? { undescribed ?? unserved.omission }

    /// ``volumes`` and ``unconverted``, sorted by id.
    package var all: [ListedVolume] {
        unconverted.isEmpty ? volumes : (volumes + unconverted).sorted { $0.id < $1.id }
    }
}

extension AdminSession {
    /// Lists the volumes, optionally filtered by collection (empty for the default one) and ids.
    ///
    /// With `isExhaustive`, waits until a new leader has heard from its volume servers and reads
    /// the whole catalog, so that a volume that is moving or reconnecting is not missed.
    package func inventory(
        collection: String? = nil, _ ids: [VolumeID] = [], isExhaustive: Bool = false,
        access known: CatalogAccess? = nil
    ) async throws(ClientFailure) -> VolumeInventory {
        let access = if let known { known } else { try await catalogAccess() }
        if access == .available, isExhaustive { try await awaitWarmUp() }
        // Read the health report before and after listing, to notice servers that come or go.
        let earlier = access == .disabled ? try await clusterReport() : nil
        var inventory = try await connectedVolumes(collection: collection, ids)
        inventory.unserved = await unserved(
            beside: inventory, collection: collection, Set(ids), asksAll: access == .absent)
        guard access == .available else {
            if let earlier, let later = try await clusterReport() {
                inventory.addGaps(from: [earlier, later], namesVolumes: !ids.isEmpty)
            }
            return inventory
        }
        let absences: [VolumeIssue.Kind] = [.lost, .onlyStale, .underReplicated]
        let entries =
            if ids.count == 1 {
                try await client.catalog([("volumeId", "\(ids[0])")])
            } else if isExhaustive {
                try await client.catalog([])
            } else {
                try await client.catalog(with: absences) + client.volumesWithShards()
            }
        var found = Dictionary(inventory.volumes.map { ($0.id, $0) }) { first, _ in first }
        let wanted = Set(ids)
        var unconverted = Set(inventory.unconverted.map(\.id))
        for entry in entries
        where (wanted.isEmpty || wanted.contains(entry.volume))
            && collection?.isExactly(entry.collection) ?? true
        {
            if entry.stage == .converting, unconverted.insert(entry.volume).inserted {
                // The replica that a conversion is building does not count before it is a member.
                found[entry.volume] = nil
                let holders = Set(entry.seaweedFSShards?.map(\.node) ?? [])
                inventory.unconverted.append(
                    .inShards(
                        entry.volume,
                        .init(
                            collection: entry.collection, diskType: entry.diskType, holders: holders
                        )))
            }
            guard !unconverted.contains(entry.volume) else { continue }
            found[entry.volume]?.isNearlyFullToLeader = entry.isNearlyFull
            found[entry.volume]?.isFullToLeader = entry.isFull == true
            defer { if entry.hasBase { found[entry.volume]?.encoded = entry } }
            let isUnlisted = found[entry.volume] == nil && !entry.isDeleted && isExhaustive
            guard isUnlisted || absences.contains(where: entry.has) else { continue }
            var volume =
                found[entry.volume] ?? ListedVolume(id: entry.volume, replicas: [], limit: .max)
            volume.entry = entry
            volume.absence = entry.absence
            if volume.replicas.isEmpty {
                volume.reason =
                    "unavailable: its replicas were on " + entry.missing.map(\.node).listed(8)
            }
            found[entry.volume] = volume
        }
        inventory.volumes = found.values.sorted { $0.id < $1.id }
        inventory.unconverted.sort { $0.id < $1.id }
        let absent = (try await catalogSummary().absentSeaweedFSVolumes ?? [])
            .filter { wanted.isEmpty || wanted.contains($0) }
        if !absent.isEmpty {
            inventory.undescribed =
                "no server with SeaweedFS's shards of volume \(absent.listed(8)) is connected: "
                + "see `weed cluster status`"
        }
        return inventory
    }

    /// Asks the volume servers for the collections and causes of the volumes that nobody serves.
    ///
    /// `asksAll` is for a leader that does not know of such volumes, as SeaweedFS's.
    private func unserved(
        beside listed: VolumeInventory, collection: String?, _ ids: Set<VolumeID>, asksAll: Bool
    ) async -> [OmittedVolume] {
        let holders = Set(listed.unservedHolders.values)
        let servers = listed.servers.filter { asksAll || holders.contains($0.http) }
        var found: [OmittedVolume] = []
        await Window.inOrder(servers, width: AdminSession.parallel) { server in
            (try? await OmittedVolume.all(on: server, channels)) ?? []
        } deliver: {
            found += $0.filter { asksAll || listed.unservedHolders[$0.name.id] != nil }
        }
        let described = Set(found.map(\.name.id))
        for (id, holder) in listed.unservedHolders where !described.contains(id) {
            // The collection is unknown, so the volume may belong to the wanted one.
            var volume = OmittedVolume(
                VolumeName(collection: collection ?? "", id: id),
                reason: "it is not served; see `weed status`")
            volume.place = holder
            found.append(volume)
        }
        guard !found.isEmpty else { return [] }
        let served = Set(listed.all.map(\.id))
        return OmittedVolume.distinct(found).filter {
            !served.contains($0.name.id) && (ids.isEmpty || ids.contains($0.name.id))
                && collection?.isExactly($0.name.collection) ?? true
        }
    }

    /// Returns the volumes of which one server has a replica that is not open.
    package func closedReplicas(on node: PeerAddress, in inventory: VolumeInventory)
        async throws(ClientFailure) -> [OmittedVolume]
    {
        guard let server = inventory.servers.first(where: { $0 == node }) else { return [] }
        let own = try await ClientFailure.catching {
            try await OmittedVolume.all(on: server, channels)
        }
        let unserved = Set(inventory.unserved.map(\.name.id))
        return OmittedVolume.distinct(
            own.filter { !$0.isInShards || unserved.contains($0.name.id) }
                + inventory.unserved.filter { $0.place == node.http })
    }

    private func catalogSummary() async throws(ClientFailure) -> CatalogPage.Summary {
        try await client.ask(
            CatalogPage.Summary.self, "GET", "/vol/replicas", [("limit", "1")],
            retriesUnreachable: true)
    }

    /// Waits until a new leader has heard from its volume servers, or has given up on them.
    package func awaitWarmUp() async throws(ClientFailure) {
        let deadline = ContinuousClock.now + AdminSession.timeout
        while try await catalogSummary().isWarmingUp {
            guard ContinuousClock.now < deadline else {
                throw ClientFailure("the leader is still waiting for its volume servers: try again")
            }
            try? await Task.sleep(for: ClusterClient.pause)
        }
    }
}

extension VolumeInventory {
    /// Adds warnings about missing or differing replicas, based on the leader's health reports.
    ///
    /// This is the fallback for a leader with `-disableHttp`. `namesVolumes` means that the
    /// caller asked for specific ids, and suppresses ``undescribed``.
    fileprivate mutating func addGaps(from reports: [ClusterReport], namesVolumes: Bool) {
        let advice = "see `weed cluster status`"
        let unavailable = reports.compactMap(\.volumesUnavailable).max() ?? 0
        // A caller that asked for specific ids can see for itself which are missing.
        if unavailable > 0, !namesVolumes {
            undescribed =
                "\(Quantity.count(unavailable, "volume")) of the cluster cannot be reached, and "
                + "the leader names none with -disableHttp: \(advice)"
        }
        if reports.contains(where: { ($0.volumesDiverged ?? 0) > 0 }) {
            divergence = "the replicas of some volumes differ: \(advice)"
        }
        hidesShards = reports.contains { ($0.volumesEncoded ?? 0) > 0 || $0.volumesTiered != nil }
        for (index, volume) in volumes.enumerated() where volume.isUnderReplicated {
            volumes[index].absence =
                "only \(volume.replicas.count) of \(volume.info.replication.copies) replicas are connected"
        }
    }
}
