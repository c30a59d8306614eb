import Model
import Wire

extension Topology {
    /// The message for a volume that exists although no server serves it; `nil` for any other.
    ///
    /// Clients must not be told "not found" then: they would take its files for deleted.
    /// `remembered` gives the directories that held it before this master restarted.
    func unavailability(of id: VolumeID, remembered: () -> [DirectoryRecord]) -> String? {
        guard volumes[id] == nil, isExpectedBack(id) || remembered().contains(where: isAway)
        else {
            return nil
        }
        // volume servers and SeaweedFS filers recognize "temporarily unavailable"
        return "volume id \(id) is temporarily unavailable: no connected server serves it"
    }

    private func isExpectedBack(_ id: VolumeID) -> Bool {
        if departed.had(id) { return true }
        let isOnConnectedServer = servers.values.contains { server in
            server.opening.contains(id) || server.isLeaving && server.lastVolumes[id] != nil
                || server.returned.contains(id)
                    && server.problems.keys.contains(where: ProblemPlace.isVolumes)
        }
        if isOnConnectedServer { return true }
        // Only an earlier leader knew it. Had one of its servers connected since, it would be listed
        // unless it was deleted.
        let before = last.holders(of: id)
        return !before.isEmpty && before.allSatisfy { isUnseen($0.url) }
    }

    /// Whether a directory's server is down, or reports that the directory or volumes in it are unusable.
    private func isAway(_ directory: DirectoryRecord) -> Bool {
        guard let server = server(at: directory.server) else { return isUnseen(directory.server) }
        if server.problems[ProblemPlace.volumes(in: directory.path)] != nil { return true }
        guard !server.directories.contains(directory.id),
            let problem = server.problems[directory.path]
        else { return false }
        return problem.hasPrefix(DirectoryRecord.unusablePrefix)
            || problem.hasSuffix(DirectoryRecord.missingListName)
    }

    /// Whether a server has not connected to this leader.
    private func isUnseen(_ url: String) -> Bool {
        server(at: url) == nil && !departed.hasServer(at: url)
    }
}

extension MasterCore {
    /// See ``Topology/unavailability(of:remembered:)``.
    func unavailability(of id: VolumeID, in topology: Topology) -> String? {
        topology.unavailability(of: id) { hints?.directories.records(holding: id) ?? [] }
    }
}
