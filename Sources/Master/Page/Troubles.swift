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
            .unwritable, "No master leads: nothing can be uploaded, reads go on",
            seconds: view.leaderlessSince?.secondsAgo, reasons: [view.standing.whyNoLeader],
            remedy: "After a leader has gone another leads within seconds. If none does, start "
                + (others.isEmpty ? "the other masters" : others.listed(separator: " and "))
                + " again, each with its `-mdir`. If they run, check name resolution, the network "
                + "and their disks. Only if the directories of most masters are lost for good: "
                + "`weed help raft recover`, which can lose recent changes")
    }

    private func silentMasters(_ view: MastersView) -> [Trouble] {
        memberRows(view).compactMap { row in
            if row.hasRegressed {
                return Trouble(
                    .attention, "The master \(row.address) has lost what it had acknowledged",
                    remedy:
                        "Its directory was put back from a backup, or its disk lies. Take it out, "
                        + "`weed raft remove \(row.id) -master=\(advertised)`, and start it with an "
                        + "empty `-mdir`.")
            }
            if row.isStalled || row.isLeader && view.standing.timing.isDiskStalled {
                return Trouble(
                    .attention, "The master \(row.address) does not store new Raft entries",
                    remedy: "Check the disk of its `-mdir`, and stop no other master until then.")
            }
            guard row.isSilent else { return nil }
            return Trouble(
                .attention, "The master \(row.address) does not answer",
                remedy: "Start it again, with its `-mdir`. If it is lost: "
                    + "`weed raft remove \(row.id) -master=\(advertised)`")
        }
    }

    private func noServer(_ view: ClusterView) -> Trouble {
        let start = "`weed volume -dir=<directory> -master=\(advertised)`"
        let reasons = view.foreigner.map { [$0] } ?? []
        guard view.topology.acceptedVolumeID > 0 else {
            return Trouble(
                .attention, "Next: start a volume server, which keeps the files", reasons: reasons,
                remedy: "Here, or on any machine that reaches this one: \(start)")
        }
        return Trouble(
            .unreadable, "No volume server is connected", reasons: reasons,
            remedy: "Start them again, each with its directories: \(start)")
    }
}

extension ClusterView {
    fileprivate var warmUp: Trouble {
        let missing = awaited.isEmpty ? "" : ", \(awaited.count) of those known have not"
        return Trouble(
            .note, "This master has just begun to lead, and volume servers tell it what they have",
            reasons: ["\(topology.servers.count) have done so\(missing)"],
            remedy: "Wait: it takes \(Quantity.time(Int64(secondsLeft ?? 0))) at most.")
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
            return gone.isEmpty ? nil : "\(server.url) is away with volume \(gone.listed(8))"
        }
        if ids.isEmpty { return unknownServers }
        let missing = away.filter { !ids.isDisjoint(with: $0.volumes) }
        return [
            Trouble(
                .unreadable,
                ids.count == 1
                    ? "The only copy of a volume is away"
                    : "\(ids.count) volumes are away with all their copies",
                seconds: missing.map(\.since).min()?.secondsAgo, reasons: lines.limited,
                remedy:
                    "Start \(Set(missing.map(\.url)).sorted().listed(5)) again, with the same directories: "
                    + "`weed volume -dir=<directory> -master=\(master)`")
        ]
    }

    /// After the start of a lone master, which does not know what volumes there were.
    private var unknownServers: [Trouble] {
        guard !awaited.isEmpty, masters.standing.membership.members.count < 2 else { return [] }
        return [
            Trouble(
                .attention,
                awaited.count == 1
                    ? "A volume server has not come back since this master started"
                    : "\(awaited.count) volume servers have not come back since this master started",
                reasons: awaited.sorted().map { "the one with the id \($0)" }.limited,
                remedy: "Start them again. Nothing is to be done about those that you took away.")
        ]
    }

    fileprivate func shortVolumes(repairedAfter seconds: Int) -> [Trouble] {
        guard let first = topology.short.values.min() else { return [] }
        let ids = topology.short.keys
        let why = Dictionary(grouping: ids) { topology.volumes[$0]?.reason?.description ?? "" }
        let gone = topology.departed.urls
        var remedy =
            gone.isEmpty
            ? "Start the servers that have them. " : "Start \(gone.listed(5)) again. "
        if seconds == 0 {
            remedy += "No copies are made by themselves (-repairAfterSeconds=0)."
        } else if !lockHolders.isEmpty {
            remedy +=
                "No copies are made as long as \(lockHolders.listed(5)) holds the lock of the shell."
        } else {
            remedy +=
                "A volume that has lacked a copy for \(Quantity.time(Int64(seconds))) gets another one "
                + "by itself."
        }
        if !repaired.isEmpty {
            remedy += " Volume \(repaired.sorted().listed(8)) gets one just now."
        }
        return [
            Trouble(
                .atRisk,
                ids.count == 1 ? "A volume lacks a copy" : "\(ids.count) volumes lack copies",
                seconds: first.secondsAgo,
                reasons: Topology.reasons(why), remedy: remedy)
        ]
    }
}
