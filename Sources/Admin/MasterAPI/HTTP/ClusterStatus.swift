import Allocation
import Cluster
import HTTPServer
import Master
import Model
import Raft
import ReplicaControl
import Synchronization

/// The document by which clients find the leader.
struct ClusterStatus {
    let core: MasterCore

    /// Serves `/cluster/status`: SeaweedFS's fields, followed by this master's Raft status.
    func reply(pretty: Bool) -> Reply {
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
                if raftStatus.recoveryNumber > 0 {
                    $0.field("TopologyEpoch", raftStatus.recoveryNumber)
                }
                $0.field("Node", Hexadecimal.text(raftStatus.node))
                $0.field("Term", raftStatus.term)
                $0.field("Committed", raftStatus.commit)
                if !raftStatus.membership.members.isEmpty {
                    $0.array("Members") { json in
                        for row in MemberRow.rows(core, view) { row.write(to: &json) }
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

/// A Raft member, as shown in status responses and on the status page.
struct MemberRow: Sendable, Hashable {
    var id: String
    var address: String
    var role: String
    var isLeader: Bool
    /// Whether the member is this master.
    var isOwn: Bool
    /// The number of log entries by which the member lags, if known (leader only).
    var behind: UInt64?
    /// Whether the member is not responding (leader only).
    var isSilent = false
    /// Whether the member has lost entries that it had acknowledged (leader only).
    var hasRegressed = false
    /// Whether the member responds but stores no new entries (leader only).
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

/// A Raft member with its state and version, as this master sees them.
struct MasterRow {
    let member: MemberRow
    let state: NodeState
    /// The software version; empty if it is unknown.
    let version: String

    var role: String { member.isLeader ? "leader" : member.role }

    static func rows(_ core: MasterCore, _ view: MastersView, _ peers: PeerVersions) -> [MasterRow]
    {
        MemberRow.rows(core, view).map { member in
            let version = member.isOwn ? core.configuration.version : peers.masters[member.address]
            let state = Self.state(of: member, view, hasResponded: version != nil)
            return MasterRow(member: member, state: state, version: state.isUp ? version ?? "" : "")
        }
    }

    private static func state(of member: MemberRow, _ view: MastersView, hasResponded: Bool)
        -> NodeState
    {
        if member.isOwn {
            if view.raftStatus.timing.isDiskStalled { return .stalled }
            return view.leader == nil ? .noLeader : .up
        }
        if member.hasRegressed { return .lostEntries }
        if member.isStalled { return .stalled }
        let isUp = view.isOwn ? !member.isSilent : hasResponded || member.isLeader
        return isUp ? .up : .unresponsive
    }
}

extension MastersView {
    /// The reason why this master could not take over from a failed one, or `nil` if it is ready.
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

extension MemberRow {
    /// Returns the Raft members, sorted by address.
    static func rows(_ core: MasterCore, _ view: MastersView) -> [MemberRow] {
        let raftStatus = view.raftStatus
        let rows = raftStatus.membership.members.map { member in
            let progress = raftStatus.progress.first { $0.id == member.id }
            let isOwn = member.id == raftStatus.node
            return MemberRow(
                id: Hexadecimal.text(member.id), address: isOwn ? core.advertised : member.address,
                role: member.role == .voter ? "voter" : "learner",
                isLeader: raftStatus.leader?.id == member.id && view.leader != nil, isOwn: isOwn,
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
