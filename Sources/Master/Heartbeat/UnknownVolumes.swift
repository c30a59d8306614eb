import Allocation
import Log
import Model
import Platform
import Raft
import Synchronization

/// Ids of volumes that this cluster did not make.
///
/// A new cluster may take the place of another one: of masters of the original, or of some whose directories were
/// lost. Volume servers report what they have, but one may be away, and what only it has must not be made a second
/// time: its files and new ones would be in volumes of one number. So at the first sign of such volumes a range of
/// ids is skipped, and no volumes are made for a while. A store without volumes begins with id 1, at once.
extension MasterCore {
    /// Steps that one report may lift the largest volume id by.
    static let volumeIDSteps = 16

    /// Lifts the largest volume id to what a report shows, in steps that the state accepts, and beyond what
    /// servers may have that are away.
    func raiseVolumeID(_ heartbeat: Heartbeat) async throws(ProposalError) {
        let known = shared.withLock { $0.topology.acceptedVolumeID }
        let seaweedFS = known == 0 ? await findSeaweedFSState() : nil
        var steps: [VolumeID] = []
        var largest = known
        while let told = seaweedFS?.largest, told > largest {
            largest += min(told - largest, MasterState.volumeIDJump)
            steps.append(largest)
        }
        raise(&largest, by: &steps, toWhatIsIn: heartbeat)
        let isUnknown = seaweedFS.map { $0.largest == nil } ?? false
        guard largest > known || isUnknown else { return }
        let range = configuration.unknownVolumeIDs
        // The original writes an id down before it makes the volume.
        let isTold = seaweedFS?.largest == largest
        let skipped = isTold ? RescueMargins.lastVolumeIDs : VolumeID.random(in: range)
        let first = largest + min(skipped, .max - 1 - largest)
        // One step, so that a crash leaves both or none.
        if first - (steps.dropLast().last ?? known) <= MasterState.volumeIDJump {
            steps = steps.dropLast()
        }
        steps.append(first)
        for id in steps {
            let result = try await consensus.propose(.raiseMaxVolumeID(id))
            if case .maxVolumeID(let max) = result { change { $0.topology.accept(max) } }
        }
        if range.upperBound > 0 { noteUnknownVolumes(seaweedFS, heartbeat, upTo: largest, first) }
    }

    /// Goes through the ids in a message, as far as one can follow from another.
    private func raise(
        _ largest: inout VolumeID, by steps: inout [VolumeID], toWhatIsIn heartbeat: Heartbeat
    ) {
        var base = largest
        var reported = heartbeat.lists.flatMap { $0.lazy.map(\.id).filter { $0 > base } }
        reported += heartbeat.shardVolumes.filter { $0 > base }
        let limit = steps.count + MasterCore.volumeIDSteps
        for id in reported.sorted() where id > largest {
            guard id - largest <= MasterState.volumeIDJump, id < .max, steps.count < limit else {
                let isNew = shared.withLock { $0.oddVolumes.insert(id, upTo: 10_000) }
                if isNew {
                    logger.error(
                        "a reported volume is not writable",
                        metadata: [
                            "server": "\(heartbeat.server.url)",
                            "reason": "\(MasterRefusal.volumeIDJump(reported: id, max: largest))",
                        ])
                }
                break
            }
            if id - base > MasterState.volumeIDJump {
                steps.append(largest)
                base = largest
            }
            largest = id
        }
        if largest > base { steps.append(largest) }
    }

    /// What masters of the original left in this master's directory.
    private func findSeaweedFSState() async -> SeaweedFSMasterState? {
        let directory = configuration.directory
        guard let lane else { return SeaweedFSMasterState.find(in: directory) }
        return (try? await lane.run { SeaweedFSMasterState.find(in: directory) }) ?? nil
    }

    /// Says why ids are skipped, and waits for servers that may be on their way.
    private func noteUnknownVolumes(
        _ seaweedFS: SeaweedFSMasterState?, _ heartbeat: Heartbeat, upTo largest: VolumeID,
        _ first: VolumeID
    ) {
        shared.withLock { shared in
            guard !configuration.hasVolumeServer, shared.warmUpSecondsLeft == nil else { return }
            shared.leader?.warmUp = WarmUp(seconds: configuration.warmUpSeconds, now: .now)
        }
        let next = "new volume ids start above \(first) to avoid those of disconnected volumes"
        for problem in seaweedFS?.problems ?? [] {
            logger.error("cannot read the SeaweedFS master state: \(problem)")
        }
        if let seaweedFS, let told = seaweedFS.largest {
            logger.notice(
                "found SeaweedFS master state with volume ids up to \(told); \(next)",
                metadata: ["directory": "\(seaweedFS.directory)"])
        } else if let seaweedFS {
            logger.warning(
                "found SeaweedFS master state without a maximum volume id; \(next)",
                metadata: ["directory": "\(seaweedFS.directory)"])
        } else {
            logger.notice(
                "found volumes that this cluster did not create, up to id \(largest); \(next)",
                metadata: ["server": "\(heartbeat.server.url)"])
        }
    }
}

extension MasterCore {
    /// Whether a volume server of another cluster may come, as no master of that one is left.
    ///
    /// Only to a cluster that has given out no volume id yet: a lone master whose directory was lost goes on so,
    /// and nobody has to do anything. The other servers of that cluster may come later, too.
    func takesIn(_ heartbeat: Heartbeat) async throws(ProposalError) -> Bool {
        try requireLeadership()
        let state = consensus.state
        // The marked form keeps enforcement on, whichever release founded the lost cluster.
        guard let lost = ClusterID(heartbeat.topologyID)?.marked.description else { return false }
        if let known = state.predecessor { return known == lost || known == heartbeat.topologyID }
        guard state.maxVolumeID == 0,
            try await consensus.propose(.succeed(lost)) == .predecessor(lost)
        else { return false }
        logger.notice(
            "this master replaces the lost masters of cluster \(heartbeat.topologyID)",
            metadata: ["server": "\(heartbeat.server.url)"])
        return true
    }

    /// What to type for volume servers that do not come because their masters are lost.
    var adoption: String {
        let directory = configuration.directory
        return
            "weed raft adopt -mdir=\(directory.shellWord)/adopted -from=cluster.json "
            + "-address=\(ownAddress.http.shellWord), "
            + "and start it with -mdir=\(directory.shellWord)/adopted"
    }
}
