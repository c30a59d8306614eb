import Replication
import Bytes
import HTTPClient
import Model
import Needles

extension ChangeError {
    /// Wraps the error response of the server that a change was forwarded to.
    init(_ response: ClientResponse, from address: String) {
        self = .forwarded(
            address,
            Response(
                status: response.status, headers: Forwarding.headers(of: response.head),
                body: Array(response.body.readableBytesView), reason: ReplicaUpload.reason(response)
            ))
    }

    /// Converts an error that an unresponsive disk or shard caused into `.busy`, for a retry.
    ///
    /// Returns any other error unchanged.
    func recognizingStall(of volume: Volume) -> ChangeError {
        guard case .local(let error) = self else { return self }
        if error.isBaseUnreachable { return .busy("\(error)") }
        return volume.monitor?.stall(in: error).map { .busy($0) } ?? self
    }

    /// Returns the error that a client sees when other replicas did not apply its change.
    static func notReplicated(_ mutation: Mutation, _ reason: String) -> ChangeError {
        let volume = mutation.id.volume
        guard case .put = mutation.kind else {
            return .replicas("failed to delete on replicas of volume \(volume): \(reason)")
        }
        return .replicas("failed to write to replicas for volume \(volume): \(reason)")
    }
}
