import Allocation
import Log
import Model
import Platform
import Raft
import Locks

/// Prevents the reuse of volume ids that this cluster did not allocate.
///
/// New masters may replace SeaweedFS masters, or masters whose directories were lost. An offline
/// server may then hold volumes whose ids the new masters would allocate again. So when the leader
/// learns of an id that it did not allocate, it skips a range of ids and briefly pauses volume
/// creation. An empty cluster starts at id 1 without delay.
extension MasterCore {
    /// The maximum number of Raft commands that one heartbeat may use to raise the largest id.
    static let volumeIDSteps = 16

    /// Raises the largest allocated volume id to the largest id in `heartbeat`, plus a margin.
    ///
    /// The margin covers the volumes of offline servers. The increase is split into *steps*,
    /// because one Raft command can add at most ``MasterState/volumeIDJump``.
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
        // The disks with a lost cluster's volumes may be lost too, and a restore needs their ids.
        let isSuccessor = known == 0 && consensus.state.predecessor != nil
        let isUnknown = seaweedFS.map { $0.largest == nil } ?? isSuccessor
        guard largest > known || isUnknown else { return }
        let range = configuration.unknownVolumeIDs
        // SeaweedFS persists an id before it creates the volume, so a small margin is enough.
        let isTold = seaweedFS?.largest == largest
        let skipped = isTold ? RescueMargins.lastVolumeIDs : VolumeID.random(in: range)
        let first = largest + min(skipped, .max - 1 - largest)
        // Merge the margin into the last step, so that a crash commits both or neither.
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

    /// Raises `largest` to the heartbeat's largest volume id, and appends the steps that reach it.
    ///
    /// An id that is implausibly far above the previous one is ignored, as are all larger ids.
    private func raise(
        _ largest: inout VolumeID, by steps: inout [VolumeID], toWhatIsIn heartbeat: Heartbeat
    ) {
        var base = largest
        var reported = heartbeat.lists.flatMap { $0.lazy.map(\.id).filter { $0 > base } }
        reported += heartbeat.shardVolumes.filter { $0 > base }
        let limit = steps.count + MasterCore.volumeIDSteps
        for id in reported.sorted() where id > largest {
            guard id - largest <= MasterState.volumeIDJump, id < .max, steps.count < limit else {
                let isNew = shared.withLock { $0.implausibleVolumes.insert(id, upTo: 10_000) }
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

    /// Reads any SeaweedFS master state in this master's directory.
    private func findSeaweedFSState() async -> SeaweedFSMasterState? {
        let directory = configuration.directory
        guard let lane else { return SeaweedFSMasterState.find(in: directory) }
        return (try? await lane.run { SeaweedFSMasterState.find(in: directory) }) ?? nil
    }

    /// Logs why ids were skipped, and pauses volume creation (``WarmUp``) while servers report.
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
        } else if largest == 0 {
            logger.notice("the volumes of the lost cluster are unknown; \(next)")
        } else {
            logger.notice(
                "found volumes that this cluster did not create, up to id \(largest); \(next)",
                metadata: ["server": "\(heartbeat.server.url)"])
        }
    }
}

extension MasterCore {
    /// Returns whether to admit a volume server whose cluster has lost all of its masters.
    ///
    /// If this cluster has allocated no volume id, it records the lost cluster as its predecessor,
    /// and from then on admits all servers of that cluster. A single master that lost its directory
    /// thus recovers without an operator.
    func admitsOrphanedServer(_ heartbeat: Heartbeat) async throws(ProposalError) -> Bool {
        try requireLeadership()
        let state = consensus.state
        // A `marked` cluster id makes a cluster enforce its access policy by default. Always store
        // the predecessor's id in marked form: an unmarked id would turn
        // that default off for this cluster.
        guard let lost = ClusterID(heartbeat.topologyID)?.marked.description else { return false }
        if let known = state.predecessor { return known == lost || known == heartbeat.topologyID }
        guard state.maxVolumeID == 0,
            try await consensus.propose(.succeed(lost)) == .predecessor(lost)
        else { return false }
        // SeaweedFS's masters had no buckets.
        if takeoverTime == nil { LostMasters(core: self).begin() }
        logger.notice(
            "this master replaces the lost masters of cluster \(heartbeat.topologyID)",
            metadata: ["server": "\(heartbeat.server.url)"])
        return true
    }

    /// Instructions for the operator to create a master for volume servers whose masters are lost.
    var adoption: String {
        let directory = configuration.directory
        return
            "weed raft adopt -mdir=\(directory.shellWord)/adopted -from=cluster.json "
            + "-address=\(ownAddress.http.shellWord), "
            + "and start it with -mdir=\(directory.shellWord)/adopted"
    }
}
