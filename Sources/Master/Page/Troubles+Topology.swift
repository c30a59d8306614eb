import Model
import Pages
import Wire

extension Topology {
    /// What the servers that are connected tell of.
    func troubles(_ master: String) -> [Trouble] {
        oldCopies + refusingVolumes(master) + directoryTroubles(master)
    }

    /// Volumes that take no files for a reason that somebody has to look at, by reason.
    private func refusingVolumes(_ master: String) -> [Trouble] {
        var ids: [String: [VolumeID]] = [:]
        // a disk that is full is told of once
        let told = Set(servers.values.flatMap(\.problems.values))
        for entry in volumes.values {
            switch entry.reason {
            case .readOnly(_, let why) where told.contains(why): continue
            case nil, .full, .vacuuming, .moving, .retiring, .missingCopies, .oldCopies: continue
            case .some(let reason): ids[reason.description, default: []].append(entry.id)
            }
        }
        guard !ids.isEmpty else { return [] }
        let count = ids.values.reduce(0) { $0 + $1.count }
        return [
            Trouble(
                .attention,
                count == 1 ? "1 volume is not writable" : "\(count) volumes are not writable",
                reasons: Topology.reasons(ids),
                remedy:
                    "Reads continue, and new files go to other volumes. To clear a read-only "
                    + "mark: `weed volume mark -writable <id> -master=\(master)`"
            )
        ]
    }

    /// Volumes with the same reason share a line; the most frequent one comes first.
    static func reasons(_ ids: [String: [VolumeID]]) -> [String] {
        ids.sorted { ($1.value.count, $0.key) < ($0.value.count, $1.key) }
            .map { reason, ids in "volume \(ids.sorted().listed(8)): \(reason)" }.limited
    }

    /// Volumes of which only copies are here that lack what others had.
    private var oldCopies: [Trouble] {
        let reasons = volumes.values.compactMap { entry -> (VolumeID, String)? in
            guard case .oldCopies? = entry.reason, let reason = entry.reason else { return nil }
            return (entry.id, "volume \(entry.id): \(reason)")
        }.sorted { $0.0 < $1.0 }
        guard !reasons.isEmpty else { return [] }
        return [
            Trouble(
                .unreadable, "Some volumes have only stale replicas, which lack the latest writes",
                reasons: reasons.map(\.1).limited,
                remedy: "Start the servers that have the current replicas.")
        ]
    }

    /// What servers say of their directories, and disks that are nearly full.
    private func directoryTroubles(_ master: String) -> [Trouble] {
        var (problems, damages) = ([String](), [String]())
        var full: [String] = []
        for server in sortedServers {
            for (directory, problem) in server.problems.sorted(by: { $0.key < $1.key }) {
                let line = "\(server.url), \(directory): \(problem)"
                if ProblemPlace.isVolumes(directory) {
                    damages.append(line)
                } else {
                    problems.append(line)
                }
            }
            for (type, space) in server.diskSpace.sorted(by: { $0.key < $1.key })
            where server.problems.isEmpty && space.share >= Trouble.fullShare {
                full.append(
                    "\(server.url) has \(Quantity.size(space.free)) of "
                        + "\(Quantity.size(space.total)) free (\(LayoutKey.shown(type)))")
            }
        }
        var troubles: [Trouble] = []
        if !damages.isEmpty {
            troubles.append(
                Trouble(
                    .atRisk, "Some replicas are damaged", reasons: damages.limited,
                    remedy:
                        "Affected files are read from other replicas, if any. See the volume "
                        + "server's status page for the remedy. To check all volumes: `weed "
                        + "volume verify -all -master=\(master)`"
                ))
        }
        if !problems.isEmpty {
            troubles.append(
                Trouble(
                    .attention,
                    problems.count == 1
                        ? "1 data directory needs attention"
                        : "\(problems.count) data directories need attention",
                    reasons: problems.limited,
                    remedy: "Until this is fixed, new files go to other servers, if any."))
        }
        if !full.isEmpty {
            troubles.append(
                Trouble(
                    .attention,
                    full.count == 1
                        ? "A disk is nearly full"
                        : "\(full.count) disks are nearly full",
                    reasons: full.limited,
                    remedy:
                        "Add a directory on another disk to the server's `-dir`, or add a server: "
                        + "`weed volume -dir=<directory> -master=\(master)`"))
        }
        return troubles
    }
}

extension DiskSpace {
    /// How much of it is used, 0 to 1.
    var share: Double { total > 0 ? 1 - Double(min(free, total)) / Double(total) : 0 }
}
