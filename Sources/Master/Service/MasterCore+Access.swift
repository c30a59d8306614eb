import Access
import Allocation
import Log
import Model
import Pages
import RPC
import Raft
import Sockets
import Synchronization

/// How a master applies the access policy.
extension MasterCore {
    /// The policy in effect.
    var policy: AccessPolicy { configuration.access.policy }

    /// Why a gRPC call is refused; `nil` if it is served.
    func refusal(_ permission: Permission, _ caller: Caller) -> RPCError? {
        let policy = policy
        if policy.grants(permission, to: caller, isMaster: { isMemberHost(caller.address) }) {
            return nil
        }
        func refused(_ code: RPCError.Code) -> RPCError {
            RPCError(code: code, message: policy.refusal(of: caller, on: "master"))
        }
        guard permission.needsEnforcement else { return refused(.permissionDenied) }
        // Before this master has joined a cluster it cannot tell which default applies.
        guard let isEnforced = isEnforced(policy) else { return refused(.unavailable) }
        if permission == .heartbeat, policy.enforces == nil, isOriginUnknown { return nil }
        if unlistedCallers.record(caller) {
            let remedy = policy.remedy(on: "master")
            logger.warning(
                isEnforced
                    ? "unlisted caller refused: \(remedy)"
                    : "unlisted caller served: \(remedy), then set -guard.enforce=true",
                metadata: ["remote": caller.address])
        }
        return isEnforced ? refused(.permissionDenied) : nil
    }

    /// Whether unlisted callers are refused; `nil` while that depends on a cluster that is not known yet.
    private func isEnforced(_ policy: AccessPolicy) -> Bool? {
        let ifNew = policy.isEnforced(inNewCluster: true)
        guard ifNew != policy.isEnforced(inNewCluster: false) else { return ifNew }
        let id = topologyID
        return id.isEmpty ? nil : Self.isNew(id) && Self.isNew(consensus.state.predecessor ?? id)
    }

    /// Whether a cluster with this topology id was founded by a release that enforces.
    private static func isNew(_ id: String) -> Bool { ClusterID(id)?.isMarked == true }

    /// Whether these masters, founded with empty directories, may yet turn out to replace lost ones.
    private var isOriginUnknown: Bool {
        guard shared.withLock({ $0.topology.acceptedVolumeID == 0 }), Self.isNew(topologyID) else {
            return false
        }
        let state = consensus.state
        return state.predecessor == nil && state.maxVolumeID == 0
    }

    /// Records the earlier cluster that a volume server comes from, whose default then applies.
    func recognizeEarlierCluster(in beat: Heartbeat) async throws(ProposalError) {
        guard isOriginUnknown else { return }
        if beat.isOrphaned {
            if !Self.isNew(beat.topologyID) { _ = try await takesIn(beat) }
        } else if ["", topologyID].contains(beat.topologyID),
            beat.lists.contains(where: { !$0.isEmpty }) || !beat.shardVolumes.isEmpty
        {
            // Volumes, but no memory of a cluster: they were SeaweedFS's.
            _ = try await consensus.propose(.succeed("SeaweedFS"))
            logger.warning(
                "a volume server brings volumes of an earlier cluster: unless guard.enforce is set, "
                    + "unlisted callers may join and assign",
                metadata: ["server": "\(beat.server.url)"])
        }
    }

    /// Unlisted callers that joined, assigned or locked, or tried to.
    var accessTroubles: [Trouble] {
        let policy = policy
        let callers = unlistedCallers.all().filter { !policy.admits($0) }.map(\.address)
        guard !callers.isEmpty else { return [] }
        let remedy = "If a caller belongs to the cluster, \(policy.remedy(on: "master"))."
        guard isEnforced(policy) == false else {
            return [
                Trouble(
                    .note, "Unlisted callers were refused", reasons: callers.limited, remedy: remedy
                )
            ]
        }
        return [
            Trouble(
                .note, "Unlisted callers are served: any host can join and receive files",
                reasons: callers.limited,
                remedy: "\(remedy) Then set `-guard.enforce=true` on every master.")
        ]
    }
}

/// Decides who may open a Raft connection, and thereby send any Raft frame.
///
/// It exists before the master does, because the Raft node is opened first.
final class RaftGate: Sendable {
    private let access: AccessControl
    private let named: Set<String>
    private let core = Mutex(Weak())

    private struct Weak {
        weak var core: MasterCore?
    }

    init(_ configuration: MasterConfiguration) {
        access = configuration.access
        named = Set(configuration.peers.addresses.compactMap { PeerAddress($0)?.host })
    }

    /// Knows the members of this master's cluster from here on.
    func follow(_ core: MasterCore) { self.core.withLock { $0.core = core } }

    /// Whether a host may connect; other masters of this machine always may.
    ///
    /// A certificate does not admit here, since clients have one too; the TLS layer demands it in addition.
    func admits(_ address: String) -> Bool {
        let policy = access.policy
        return policy.grants(.peer, to: Caller(address)) {
            IPAddress(address)?.isLoopback == true || policy.isOwn(address)
                || named.contains(address)
                || core.withLock { $0.core }?.isMemberHost(address) == true
        }
    }
}
