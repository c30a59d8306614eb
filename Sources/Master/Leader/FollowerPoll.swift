import Cluster
import Log
package import Model
import PeerCalls
import Platform
import RPC
import Raft
package import ReplicaControl
import Locks
import WireMessages

/// What the leader learns by polling its followers, because Raft messages carry no such status.
package final class FollowerPoll: Sendable {
    /// The time between two polls, and the timeout of each call.
    static let interval = Duration.seconds(3)

    /// One follower's answer.
    package struct Report: Sendable {
        package internal(set) var address: String
        package internal(set) var security = SecurityStatus()
        /// Its `-mdir`.
        var directory = ""
        /// What is wrong with its `-mdir`, if anything.
        package internal(set) var directoryProblem: String?
        /// Its ``MasterCore/serverContacts``.
        var serverContacts: UInt64 = 0
        /// The seconds by which its clock is ahead of this master's; 0 if they agree.
        var clockLead: Int64 = 0
        /// Whether it says that it is the leader.
        var isLeader = false
        /// Its `-defaultReplication`.
        package internal(set) var givenReplication: ReplicaPlacement?
    }

    private let latest = Mutex<[NodeID: Report]>([:])

    /// The last report of each follower, sorted by address.
    package var reports: [Report] {
        latest.withLock { $0.values.sorted { $0.address < $1.address } }
    }

    /// Returns what the flags of the leader and its followers say about the default replication.
    func replicationFlags(beside leader: MasterConfiguration, _ status: ConsensusStatus)
        -> ReplicationFlags
    {
        let followers = status.membership.members.filter { $0.id != status.node }
        let reports = latest.withLock { latest in followers.compactMap { latest[$0.id] } }
        let strongest = reports.compactMap(\.givenReplication).max {
            ($0.copies, $0.stored) < ($1.copies, $1.stored)
        }
        var flags = leader.replicationFlags
        flags.ofFollowers = strongest
        flags.areComplete = reports.count == followers.count
        return flags
    }

    /// Polls while `core` leads, and hands over if volume servers reach only the followers.
    ///
    /// A master that its disk has stopped learns the leader in this way, so that it can still forward requests.
    func run(_ core: MasterCore, over channels: PeerChannels) async {
        var isolation = LeaderIsolation()
        var term: Term?
        while (try? await Task.sleep(for: FollowerPoll.interval)) != nil {
            let status = core.masters.view.raftStatus
            if exchange(&term, with: status.term) != status.term { isolation = LeaderIsolation() }
            let followers = status.membership.members.filter { $0.id != status.node }
            // Without a leader, every master asks, since a full disk may be the reason.
            let asks = core.isLeading || status.leader == nil
            let answers = await ask(asks ? followers : [], core, channels)
            let isDisabled = status.stopped != nil && core.ownReport.directoryProblem != nil
            let leader = followers.first { isDisabled && answers[$0.id]?.isLeader == true }
            if core.masters.setPolledLeader(leader) { core.handleRaftStatus() }
            guard core.isLeading else { continue }
            core.change {
                $0.topology.replicationFlags = replicationFlags(
                    beside: core.configuration, core.raftStatus)
            }
            let voters = answers.filter { status.membership.isVoter($0.key) }
            let successor = isolation.successor(
                own: core.serverContacts.load(ordering: .relaxed),
                followers: voters.mapValues(\.serverContacts))
            guard let successor, let address = answers[successor]?.address else { continue }
            core.logger.warning(
                "volume servers reach another master but not this one: transferring leadership",
                metadata: ["master": address])
            do throws(ProposalError) {
                try await core.consensus.transfer(to: successor)
            } catch {
                core.logger.warning("leadership not transferred", metadata: ["reason": "\(error)"])
            }
        }
    }

    /// Returns the answers of `followers`; one that does not respond keeps its last known report.
    private func ask(_ followers: [Member], _ core: MasterCore, _ channels: PeerChannels) async
        -> [NodeID: Report]
    {
        let answers = await withTaskGroup(of: (NodeID, Report?).self) { group in
            for follower in followers {
                guard let address = core.configuration.master(follower.address) else { continue }
                let target = address.expecting(Hexadecimal.text(follower.id))
                group.addTask {
                    let report = await FollowerPoll.report(of: target, channels)
                    return (follower.id, report)
                }
            }
            return await group.reduce(into: [NodeID: Report]()) { $0[$1.0] = $1.1 }
        }
        latest.withLock { latest in
            latest = latest.filter { id, _ in followers.contains { $0.id == id } }
                .merging(answers) { $1 }
        }
        return answers
    }

    private static func report(of follower: PeerAddress, _ channels: PeerChannels) async -> Report?
    {
        let before = Int64(clamping: WallClock.seconds)
        let response = try? await channels.call(
            follower, timeout: interval, MasterPb_Seaweed.getMasterConfiguration, .init())
        let after = Int64(clamping: WallClock.seconds)
        // The follower read its clock at some moment of the call.
        let lead =
            response.flatMap { StatedTime($0) }.map { $0.wall - min(max($0.wall, before), after) }
            ?? 0
        return response.map {
            Report(
                address: follower.http,
                security: SecurityStatus(
                    hasFailedReload: $0.isReloadFailing,
                    hasExpiringCertificate: $0.isCertificateExpiring), directory: $0.directory,
                directoryProblem: $0.directoryProblem.isEmpty ? nil : $0.directoryProblem,
                serverContacts: $0.serverContacts,
                clockLead: abs(lead) > ClockTrust.tolerance ? lead : 0,
                isLeader: PeerAddress($0.leader)?.http == follower.http,
                givenReplication: $0.givenReplication.isEmpty
                    ? nil : try? ReplicaPlacement(parsing: $0.givenReplication))
        }
    }
}
