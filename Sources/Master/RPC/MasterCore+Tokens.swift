import Access
import WireMessages

/// Adds write tokens to gRPC responses.
///
/// The master that the client is connected to signs the tokens. The leader signs none for a
/// forwarded call, because only the follower can tell whether its client is authorized.
extension MasterCore {
    /// Returns the assign response with a write token, if the caller is authorized.
    func addingToken(
        to response: MasterPb_AssignResponse, for caller: Caller
    ) -> MasterPb_AssignResponse {
        var response = response
        response.auth = keys(for: caller)?.sign(response.fid, count: response.count) ?? ""
        return response
    }

    /// Returns the lookup response with a write token per file id, if the caller is authorized.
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
