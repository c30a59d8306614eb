import Allocation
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
    /// The time until the poll that confirms that another master should lead.
    private static let recheck = Duration.milliseconds(500)

    /// The number of polls in a row that a follower may miss, as one does that has just started.
    private static let missLimit = 2

    /// One follower's answer.
    package struct Report: Sendable {
        package internal(set) var address: String
        package let receivedAt = ContinuousClock.now
        package internal(set) var security = SecurityStatus()
        /// Its `-mdir`.
        var directory = ""
        /// What is wrong with its `-mdir`, if anything.
        package internal(set) var directoryProblem: String?
        /// Its result, if the poll has asked for a survey and its release takes one.
        var survey: MachineSurvey?
        /// The seconds by which its clock is ahead of this master's; 0 if they agree.
        var clockLead: Int64 = 0
        /// Whether it says that it is the leader.
        var isLeader = false
        /// Its `-defaultReplication`.
        package internal(set) var givenReplication: ReplicaPlacement?
    }

    private let latest = Mutex<[NodeID: Report]>([:])

    /// The polls in a row that each follower has not answered, although Raft reached it.
    private let misses = Mutex<[NodeID: Int]>([:])

    /// Returns the followers that take part in Raft, but whose gRPC port the leader cannot call.
    package func uncallable(_ core: MasterCore) -> [PeerAddress] {
        let misses = misses.withLock { $0 }
        return core.raftStatus.membership.members.filter { (misses[$0.id] ?? 0) > Self.missLimit }
            .compactMap { core.configuration.master($0.address) }
    }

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

    /// Polls while `core` leads, and hands over if a follower can work with more machines.
    ///
    /// A master that its disk has stopped learns the leader in this way, so that it can still forward requests.
    func run(_ core: MasterCore, over channels: PeerChannels, _ surveyor: Surveyor) async {
        var isolation = LeaderIsolation()
        var term: Term?
        var hasSurveyed = false
        while (try? await Task.sleep(for: isolation.candidate == nil ? Self.interval : Self.recheck))
            != nil
        {
            let status = core.masters.view.raftStatus
            if exchange(&term, with: status.term) != status.term || !core.isLeading {
                isolation = LeaderIsolation()
            }
            let followers = status.membership.members.filter { $0.id != status.node }
            let isDue = !hasSurveyed || isolation.candidate != nil
            let machines = followers.isEmpty ? nil : Self.machinesToSurvey(core, isDue: isDue)
            hasSurveyed = machines != nil
            async let own =
                machines == nil ? nil : await surveyor.survey(machines?.map(\.id) ?? [], from: core)
            // Without a leader, every master asks, since a full disk may be the reason.
            let asks = core.isLeading || status.leader == nil
            let answers = await ask(asks ? followers : [], surveying: machines, core, channels)
            let isDisabled = status.stopped != nil && core.ownReport.directoryProblem != nil
            let leader = followers.first { isDisabled && answers[$0.id]?.isLeader == true }
            if core.masters.setPolledLeader(leader) { core.handleRaftStatus() }
            let alive = core.isLeading ? core.raftStatus.progress.filter(\.isAlive).map(\.id) : []
            let missed = followers.map(\.id).filter { alive.contains($0) && answers[$0] == nil }
            misses.withLock { old in
                old = Dictionary(uniqueKeysWithValues: missed.map { ($0, (old[$0] ?? 0) + 1) })
            }
            guard core.isLeading else { continue }
            core.change {
                $0.topology.replicationFlags = replicationFlags(
                    beside: core.configuration, core.raftStatus)
            }
            guard let machines, let own = await own else { continue }
            let unreached = machines.map(\.id).filter { !own.reached.contains($0) }
            if !unreached.isEmpty { core.change { $0.topology.suspectServers(of: unreached) } }
            let fit = core.raftStatus.progress.filter {
                $0.isAlive && !$0.isStalled && status.membership.isVoter($0.id)
            }
            let successor = isolation.successor(
                to: own, followers: fit.compactMap { answers[$0.id]?.survey },
                isAlone: answers.isEmpty && !fit.isEmpty, machines: machines)
            if let successor { await Self.handOver(core, to: successor, answers) }
        }
    }

    /// Returns the machines if the leader is to survey them now: at every other poll, or while one is out.
    private static func machinesToSurvey(_ core: MasterCore, isDue: Bool) -> [DirectoryRow]? {
        guard core.isLeading else { return nil }
        let topology = core.topology
        let machines = MachineSurvey.machines(in: topology.catalog, now: topology.now)
        let isAnyOut = machines.contains { topology.server(holding: $0.id)?.isSilent != false }
        return isDue || isAnyOut ? machines : nil
    }

    private static func handOver(
        _ core: MasterCore, to successor: LeaderIsolation.Successor, _ answers: [NodeID: Report]
    ) async {
        let id: NodeID? = if case .master(let id) = successor { id } else { nil }
        core.logger.warning(
            "some machines cannot work with this master: transferring leadership",
            metadata: ["master": id.flatMap { answers[$0]?.address } ?? "any"])
        do throws(ProposalError) {
            try await core.consensus.transfer(to: id)
        } catch {
            core.logger.warning("leadership not transferred", metadata: ["reason": "\(error)"])
        }
    }

    /// Returns the answers of `followers`; one that does not respond keeps its last known report.
    private func ask(
        _ followers: [Member], surveying machines: [DirectoryRow]?, _ core: MasterCore,
        _ channels: PeerChannels
    ) async -> [NodeID: Report] {
        let request = MasterPb_GetMasterConfigurationRequest.with {
            $0.wantsSurvey = machines != nil
            $0.surveyedDirectories = machines?.map(\.id.bits) ?? []
        }
        let answers = await withTaskGroup(of: (NodeID, Report?).self) { group in
            for follower in followers {
                guard let address = core.configuration.master(follower.address) else { continue }
                let target = address.expecting(Hexadecimal.text(follower.id))
                group.addTask {
                    let report = await Self.report(of: follower.id, at: target, request, channels)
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

    private static func report(
        of id: NodeID, at follower: PeerAddress, _ request: MasterPb_GetMasterConfigurationRequest,
        _ channels: PeerChannels
    ) async -> Report? {
        let before = Int64(clamping: WallClock.seconds)
        let response = try? await channels.call(
            follower, timeout: interval, MasterPb_Seaweed.getMasterConfiguration, request)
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
                survey: $0.isSurvey
                    ? MachineSurvey(
                        master: id, host: follower.host,
                        reached: Set($0.reachedDirectories.map { DirectoryID(bits: $0) }),
                        unreachedMasters: Set($0.unreachedMasters)) : nil,
                clockLead: abs(lead) > ClockTrust.tolerance ? lead : 0,
                isLeader: PeerAddress($0.leader)?.http == follower.http,
                givenReplication: $0.givenReplication.isEmpty
                    ? nil : try? ReplicaPlacement(parsing: $0.givenReplication))
        }
    }
}
