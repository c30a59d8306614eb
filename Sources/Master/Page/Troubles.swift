import Model
import Pages
import Raft

extension MasterCore {
    /// Everything that is wrong as far as this master knows.
    func troubles(_ view: ClusterView) -> [Trouble] {
        peerTroubles + clusterTroubles(view)
    }

    private func clusterTroubles(_ view: ClusterView) -> [Trouble] {
        guard view.masters.shownLeader != nil else { return [noLeader(view.masters)] }
        guard view.masters.isOwn else { return [] }
        let told =
            view.topology.troubles(advertised) + view.drains.map { $0.trouble(advertised) }
        // others are still to be heard of
        guard view.secondsLeft == nil else { return [view.warmUp] + told }
        return silentMasters(view.masters)
            + (view.topology.servers.isEmpty ? [noServer(view)] : [])
            + view.lostVolumes(advertised)
            + view.shortVolumes(repairedAfter: configuration.repairAfterSeconds) + told
    }

    private func noLeader(_ view: MastersView) -> Trouble {
        let others = view.standing.membership.members.filter { $0.id != view.standing.node }
            .map(\.address).sorted()
        return Trouble(
            .unwritable, "No leader: uploads fail, reads continue",
            seconds: view.leaderlessSince?.secondsAgo, reasons: [view.standing.whyNoLeader],
            remedy: "An election normally takes a few seconds. If no leader is elected, start "
                + (others.isEmpty ? "the other masters" : others.listed(separator: " and "))
                + " again, each with its `-mdir`. If they are running, check name resolution, the "
                + "network and their disks. Only if the directories of most masters are "
                + "permanently lost, see `weed help raft recover`, which can lose recent changes")
    }

    private func silentMasters(_ view: MastersView) -> [Trouble] {
        memberRows(view).compactMap { row in
            if row.hasRegressed {
                return Trouble(
                    .attention, "Master \(row.address) has lost acknowledged Raft entries",
                    remedy:
                        "Its directory was restored from a backup, or its disk lost synced "
                        + "writes. Remove it with `weed raft remove \(row.id) "
                        + "-master=\(advertised)`, then start it with an empty `-mdir`.")
            }
            if row.isStalled || row.isLeader && view.standing.timing.isDiskStalled {
                return Trouble(
                    .attention, "Master \(row.address) is not storing new Raft entries",
                    remedy: "Check the disk of its `-mdir`, and stop no other master until then.")
            }
            guard row.isSilent else { return nil }
            return Trouble(
                .attention, "Master \(row.address) is not responding",
                remedy: "Restart it with its `-mdir`. If it is permanently lost: `weed raft "
                    + "remove \(row.id) -master=\(advertised)`")
        }
    }

    private func noServer(_ view: ClusterView) -> Trouble {
        let start = "`weed volume -dir=<directory> -master=\(advertised)`"
        let reasons = view.foreigner.map { [$0] } ?? []
        guard view.topology.acceptedVolumeID > 0 else {
            return Trouble(
                .attention, "Next step: start a volume server to store files", reasons: reasons,
                remedy: "On this machine, or any that can reach it: \(start)")
        }
        return Trouble(
            .unreadable, "No volume server is connected", reasons: reasons,
            remedy: "Restart the volume servers with their data directories: \(start)")
    }
}

extension ClusterView {
    fileprivate var warmUp: Trouble {
        let missing = awaited.isEmpty ? "" : ", \(awaited.count) still expected"
        return Trouble(
            .note,
            "This master was just elected leader and is waiting for volume server heartbeats",
            reasons: ["\(topology.servers.count) connected\(missing)"],
            remedy: "Wait up to \(Quantity.time(Int64(secondsLeft ?? 0))).")
    }

    /// Volumes with files that only servers have which are away.
    fileprivate func lostVolumes(_ master: String) -> [Trouble] {
        let now = Int64(UnixTime.nanoseconds / 1_000_000_000)
        var away: [(url: String, since: ContinuousClock.Instant, volumes: [VolumeID])] = []
        for server in topology.departed.away {
            let volumes = server.volumes.filter { info in
                let end = info.ttl.isNone ? .max : info.modifiedAtSecond + Int64(info.ttl.seconds)
                return info.fileCount > info.deleteCount && end > now
            }
            away.append((server.url, server.since, volumes.map(\.id)))
        }
        let connected = Set(topology.servers.values.map(\.url) + away.map(\.url))
        away += topology.last.unnamed(besides: connected).map {
            ($0.url, $0.since, Array($0.volumes))
        }
        var ids: Set<VolumeID> = []
        let lines = away.sorted { $0.url < $1.url }.compactMap { server -> String? in
            let gone = server.volumes.filter { topology.volumes[$0] == nil }.sorted()
            ids.formUnion(gone)
            return gone.isEmpty
                ? nil : "\(server.url) is disconnected and holds volume \(gone.listed(8))"
        }
        if ids.isEmpty { return unknownServers }
        let missing = away.filter { !ids.isDisjoint(with: $0.volumes) }
        return [
            Trouble(
                .unreadable,
                ids.count == 1
                    ? "1 volume is unavailable"
                    : "\(ids.count) volumes are unavailable",
                seconds: missing.map(\.since).min()?.secondsAgo, reasons: lines.limited,
                remedy:
                    "Restart \(Set(missing.map(\.url)).sorted().listed(5)) with the same "
                    + "directories: `weed volume -dir=<directory> -master=\(master)`")
        ]
    }

    /// After the start of a lone master, which does not know what volumes there were.
    private var unknownServers: [Trouble] {
        guard !awaited.isEmpty, masters.standing.membership.members.count < 2 else { return [] }
        return [
            Trouble(
                .attention,
                awaited.count == 1
                    ? "1 volume server has not reconnected since this master started"
                    : "\(awaited.count) volume servers have not reconnected since this master started",
                reasons: awaited.sorted().map { "server id \($0)" }.limited,
                remedy: "Restart them. Ignore servers that you removed on purpose.")
        ]
    }

    fileprivate func shortVolumes(repairedAfter seconds: Int) -> [Trouble] {
        guard let first = topology.short.values.min() else { return [] }
        let ids = topology.short.keys
        let why = Dictionary(grouping: ids) { topology.volumes[$0]?.reason?.description ?? "" }
        let gone = topology.departed.urls
        var remedy =
            gone.isEmpty
            ? "Start the servers that have the missing replicas. " : "Restart \(gone.listed(5)). "
        if seconds == 0 {
            remedy += "Automatic repair is disabled (-repairAfterSeconds=0)."
        } else if !lockHolders.isEmpty {
            remedy +=
                "Repair is paused while \(lockHolders.listed(5)) holds the admin lock."
        } else {
            remedy +=
                "Repair starts automatically after a volume has been under-replicated for "
                + "\(Quantity.time(Int64(seconds)))."
        }
        if !repaired.isEmpty {
            remedy += " Now repairing volume \(repaired.sorted().listed(8))."
        }
        return [
            Trouble(
                .atRisk,
                ids.count == 1
                    ? "1 volume is under-replicated" : "\(ids.count) volumes are under-replicated",
                seconds: first.secondsAgo,
                reasons: Topology.reasons(why), remedy: remedy)
        ]
    }
}
