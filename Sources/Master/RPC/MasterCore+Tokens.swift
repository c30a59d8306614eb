import Access
import WireMessages

/// Tokens in gRPC responses.
///
/// The master that the client is connected to signs them. The leader signs none for a forwarded call: a
/// follower of an earlier release would hand them to anybody.
extension MasterCore {
    /// An assign's response, with a write token if the caller may have one.
    func addingToken(
        to response: MasterPb_AssignResponse, for caller: Caller
    ) -> MasterPb_AssignResponse {
        var response = response
        response.auth = keys(for: caller)?.sign(response.fid) ?? ""
        return response
    }

    /// A lookup's response, with a write token for each file id if the caller may have them.
    func addingTokens(
        to response: MasterPb_LookupVolumeResponse, of request: MasterPb_LookupVolumeRequest,
        for caller: Caller
    ) -> MasterPb_LookupVolumeResponse {
        guard let keys = keys(for: caller) else { return response }
        var response = response
        for (index, id) in zip(response.volumeIDLocations.indices, request.volumeOrFileIds)
        where !response.volumeIDLocations[index].locations.isEmpty {
            response.volumeIDLocations[index].auth = keys.sign(id) ?? ""
        }
        return response
    }

    private func keys(for caller: Caller) -> TokenKeys? {
        let policy = policy
        guard policy.writeTokens.hasKey, !caller.isForwarded, policy.admits(caller) else {
            return nil
        }
        return policy.writeTokens
    }
}
