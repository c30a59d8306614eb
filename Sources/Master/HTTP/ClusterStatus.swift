import Allocation
import HTTPServer
import Model
import Raft
import Synchronization
import ReplicaControl

extension MasterHandler {
    /// `/cluster/status`: the fields of the original, then what this master knows beyond them.
    func clusterStatus(pretty: Bool) -> Reply {
        let view = core.currentMasters
        let raftStatus = view.raftStatus
        let own = core.ownAddress
        let peers = core.masters.masterAddresses(of: raftStatus).filter { $0 != own }
        let max = core.largestVolumeID
        return .json(pretty: pretty) {
            $0.object {
                if view.isOwn { $0.field("IsLeader", true) }
                if let leader = view.shownLeader { $0.field("Leader", leader.long) }
                if !peers.isEmpty {
                    $0.array("Peers") { for peer in peers { $0.value(peer.long) } }
                }
                if max > 0 { $0.field("MaxVolumeId", max) }
                if !raftStatus.topologyID.isEmpty { $0.field("TopologyId", raftStatus.topologyID) }
                if raftStatus.epoch > 0 { $0.field("TopologyEpoch", raftStatus.epoch) }
                $0.field("Node", Hexadecimal.text(raftStatus.node))
                $0.field("Term", raftStatus.term)
                $0.field("Committed", raftStatus.commit)
                if !raftStatus.membership.members.isEmpty {
                    $0.array("Members") { json in
                        for row in core.memberRows(view) { row.write(to: &json) }
                    }
                }
                if !raftStatus.waiting.isEmpty {
                    $0.array("Waiting") { for line in raftStatus.waiting { $0.value(line) } }
                }
                if let reason = view.whyNotReady { $0.field("NotReady", reason) }
                if let stopped = raftStatus.stopped { $0.field("Stopped", stopped) }
            }
        }
    }
}

/// One member, for people.
struct MemberRow: Sendable, Hashable {
    var id: String
    var address: String
    var role: String
    var isLeader: Bool
    /// On the leader: entries it is behind, `nil` when it is not heard of.
    var behind: UInt64?
    /// On the leader: it does not answer.
    var isSilent = false
    /// On the leader: it lacks entries that it had acknowledged.
    var hasRegressed = false
    /// On the leader: it answers, but stores no entries.
    var isStalled = false

    fileprivate func write(to json: inout JSONWriter) {
        json.object {
            $0.field("Id", id)
            $0.field("Address", address)
            $0.field("Role", role)
            if isLeader { $0.field("IsLeader", true) }
            if let behind { $0.field("Behind", behind) }
            if hasRegressed { $0.field("HasLostEntries", true) }
            if isStalled { $0.field("IsStalled", true) }
        }
    }
}

extension MastersView {
    /// Why this master could not stand in if another stopped; `nil` when it is ready.
    var whyNotReady: String? {
        if let stopped = raftStatus.stopped { return stopped }
        if raftStatus.timing.isDiskStalled {
            return "a write to the Raft log has not finished for "
                + "\(raftStatus.timing.pendingWrite / 1000) s"
        }
        guard leader != nil else { return "no leader is known" }
        guard raftStatus.membership.isVoter(raftStatus.node) else {
            return "this master has no vote yet"
        }
        return raftStatus.isCatchingUp ? "this master is catching up with the leader's log" : nil
    }
}

extension MasterCore {
    /// The masters at one moment, with current counters.
    ///
    /// Counters change without notice, so they are read anew. If the term or the leader has changed
    /// too, ``masters`` is about to follow, and is given as it is until then.
    var currentMasters: MastersView {
        var view = masters.view
        let raftStatus = consensus.raftStatus
        if raftStatus.hasSameRoles(as: view.raftStatus) { view.raftStatus = raftStatus }
        return view
    }

    /// The largest volume id in use, as far as this master knows.
    var largestVolumeID: VolumeID {
        shared.withLock { $0.leader == nil ? nil : $0.topology.acceptedVolumeID }
            ?? consensus.state.maxVolumeID
    }

    /// The members, by address.
    func memberRows(_ view: MastersView) -> [MemberRow] {
        let raftStatus = view.raftStatus
        let rows = raftStatus.membership.members.map { member in
            let progress = raftStatus.progress.first { $0.id == member.id }
            let isOwn = member.id == raftStatus.node
            return MemberRow(
                id: Hexadecimal.text(member.id), address: isOwn ? advertised : member.address,
                role: member.role == .voter ? "voter" : "learner",
                isLeader: raftStatus.leader?.id == member.id && view.leader != nil,
                behind: view.isOwn && !isOwn
                    ? progress.map { raftStatus.lastIndex - min($0.match, raftStatus.lastIndex) }
                    : nil,
                isSilent: view.isOwn && !isOwn && progress?.isAlive != true,
                hasRegressed: progress?.hasRegressed ?? false,
                isStalled: progress?.isStalled ?? false)
        }
        return rows.sorted { $0.address < $1.address }
    }
}
