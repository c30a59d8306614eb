import Allocation
import Cluster
import Locks
import Log
import Model
import PeerCalls
import RPC
import ReplicaControl
import WireMessages

/// Asks the other site of a mirror for its role, whenever the leader's ``SiteStanding`` needs that.
struct PartnerInquiry {
    private static let interval = Duration.seconds(1)
    private static let timeout = Duration.seconds(3)

    let core: MasterCore
    let channels: PeerChannels

    /// Runs until the task is cancelled.
    func run() async {
        var wasInDoubt = false
        while !Task.isCancelled {
            guard isDue else {
                await core.masters.raftStatusChanged.wait(within: nil) { isDue }
                continue
            }
            let before = core.siteOrder
            do {
                try await LeaderSite(core: core).keeper().review { masters throws(StepError) in
                    try await describe(at: masters)
                }
            } catch {
                core.refusalLogger.warning("cannot ask the other site for its role: \(error)")
            }
            // The heartbeat streams wait for this notification; a doubt also changes with time.
            let after = core.siteOrder
            if exchange(&wasInDoubt, with: after.isInDoubt) != after.isInDoubt || after != before {
                core.masters.raftStatusChanged.notifyAll()
            }
            try? await Task.sleep(for: Self.interval)
        }
    }

    private var isDue: Bool {
        core.shared.withLock { shared in
            shared.leader?.environment != nil
                && [.primary, .fenced].contains(shared.topology.catalog.site.state.role)
        }
    }

    /// Asks all masters at once, so that a dead one does not use up the time of a hold.
    private func describe(at masters: [PeerAddress]) async throws(StepError) -> SiteOverview {
        let results = await masters.inParallel { [channels] master throws(StepError) in
            let response: MasterPb_DescribeSiteResponse
            do throws(PeerError) {
                response = try await channels.call(
                    master, timeout: Self.timeout, MasterPb_Sites.describeSite,
                    .init(after: nil, reporting: nil))
            } catch {
                throw StepError(.unreachable, "\(error)")
            }
            return try response.decoded()
        }
        let answers = results.compactMap { try? $0.get() }
        if let newest = answers.max(by: { $1.state.isNewer(than: $0.state) }) { return newest }
        return try results[0].get()
    }
}

extension MasterShared {
    /// Whether this site may have been superseded; see ``SiteStanding/isInDoubt(_:at:)``.
    fileprivate var isSiteInDoubt: Bool {
        guard let leader else { return true }
        return leader.site.standing.isInDoubt(topology.catalog.site, at: .now - leader.start)
    }

    /// Whether the site is fenced outside a switchover, and so serves no client.
    var refusesReads: Bool { topology.catalog.site.state.role == .fenced && isSiteInDoubt }
}

extension MasterCore {
    /// What the volume servers have to know of the mirror, read at one moment.
    var siteOrder: (words: [UInt64], isInDoubt: Bool) {
        shared.withLock { shared in
            let words = shared.topology.catalog.site.state.words
            return (words, !words.isEmpty && shared.isSiteInDoubt)
        }
    }
}
