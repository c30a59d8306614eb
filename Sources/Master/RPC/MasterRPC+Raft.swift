import Model
import RPC
import Raft
import Synchronization
import WireMessages

/// The SeaweedFS-compatible calls that list and change the Raft membership.
extension MasterRPC {
    func raftListClusterServers(
        request: MasterPb_RaftListClusterServersRequest, context: ServerContext
    ) async throws -> MasterPb_RaftListClusterServersResponse {
        let view = core.masters.view
        let raftStatus = view.raftStatus
        let leader = view.shownLeader
        let own = core.ownAddress
        return .with {
            $0.clusterServers = raftStatus.membership.members.map { member in
                let address =
                    member.id == raftStatus.node ? own : core.configuration.master(member.address)
                return .with {
                    $0.id = address?.long ?? member.address
                    $0.address = address?.grpc ?? member.address
                    $0.suffrage = member.role == .voter ? "Voter" : "Nonvoter"
                    $0.isLeader = address != nil && address == leader
                }
            }
        }
    }

    func raftAddServer(
        request: MasterPb_RaftAddServerRequest, context: ServerContext
    ) async throws -> MasterPb_RaftAddServerResponse {
        let candidates = MasterRPC.candidates(id: request.id, address: request.address)
        guard !candidates.isEmpty else {
            throw RPCError(
                code: .invalidArgument,
                message: "raft add server: neither id \"\(request.id.prefix(255))\" nor address "
                    + "\"\(request.address.prefix(255))\" is host:port")
        }
        try lead("add", request.id.isEmpty ? request.address : request.id)
        var reasons: [String] = []
        for candidate in candidates {
            do throws(ProposalError) {
                try await core.consensus.add(candidate.http)
                return .init()
            } catch {
                guard case .refused(let reason) = error else { throw error }
                reasons.append(reason)
            }
        }
        throw ProposalError.refused(reasons.joined(separator: "; "))
    }

    func raftRemoveServer(
        request: MasterPb_RaftRemoveServerRequest, context: ServerContext
    ) async throws -> MasterPb_RaftRemoveServerResponse {
        try lead("remove", request.id)
        let id = try member(request.id, "")
        try await core.consensus.remove(id)
        return .init()
    }

    func raftLeadershipTransfer(
        request: MasterPb_RaftLeadershipTransferRequest, context: ServerContext
    ) async throws -> MasterPb_RaftLeadershipTransferResponse {
        try lead("transfer", request.targetID)
        let isNamed = !request.targetID.isEmpty || !request.targetAddress.isEmpty
        let target = isNamed ? try member(request.targetID, request.targetAddress) : nil
        let before = core.longAddress
        try await core.consensus.transfer(to: target)
        let after = await core.masters.leader(
            within: MasterRPC.successorTimeout + core.extraWait, otherThan: core.ownAddress)
        return .with {
            $0.previousLeader = before
            $0.newLeader = after?.long ?? ""
        }
    }

    /// Throws unless this master is the leader; `action` and `id` go into the error.
    private func lead(_ action: String, _ id: String) throws {
        guard core.isLeading else {
            throw RPCError(
                code: .unknown,
                message:
                    "raft \(action) server \(id.prefix(255)) failed: \(core.longAddress) is not "
                    + "the current leader: \(core.whyNotLeader)")
        }
    }

    /// Returns the master addresses that a request may refer to.
    ///
    /// `id` has the form `host:port.grpcPort`. `address` may have the gRPC or the HTTP port.
    static func candidates(id: String, address: String) -> [PeerAddress] {
        var found: [PeerAddress] = []
        if let named = PeerAddress(id) {
            if [named.grpc, named.http].contains(address) { return [named] }
            found.append(named)
        }
        if let address = PeerAddress(address) {
            // The address is tried first as a gRPC address, whose HTTP port is 10000 lower.
            let http = address.port - PeerAddress.grpcOffset
            if http > 0 {
                found.append(
                    PeerAddress(host: address.host, port: http, grpcPort: address.port))
            }
            found.append(address)
        }
        return found.reduce(into: []) { if !$0.contains($1) { $0.append($1) } }
    }

    /// Finds a Raft member by its node id (16 hexadecimal digits), or by its address in any form.
    private func member(_ id: String, _ address: String) throws -> NodeID {
        let raftStatus = core.masters.view.raftStatus
        let membership = raftStatus.membership
        if let node = Hexadecimal.parse(id), membership[node] != nil { return node }
        let candidates =
            MasterRPC.candidates(id: id, address: address)
            + MasterRPC.candidates(id: "", address: id)
        let own = core.ownAddress
        for candidate in candidates {
            let found = membership.members.first { member in
                PeerAddress(member.address) == candidate
                    || (member.id == raftStatus.node && own == candidate)
            }
            if let found { return found.id }
        }
        throw RPCError(
            code: .notFound,
            message: "\"\((id.isEmpty ? address : id).prefix(255))\" is not a member; members are "
                + core.masters.masterAddresses.map(\.long).joined(separator: ", "))
    }
}
