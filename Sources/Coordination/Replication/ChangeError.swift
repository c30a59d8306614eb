package import Model
package import Needles

/// The result of a write or delete, either on one replica or on all members.
package typealias ChangeOutcome<Receipt> = Result<Receipt, ChangeError>

/// The reason why a write or delete was not acknowledged.
package enum ChangeError: Error, Sendable, CustomStringConvertible {
    // MARK: Failures of one replica

    /// The local replica refused the change, or failed.
    case local(NeedleError)
    /// The replica may have a newer change of the key; a retry needs a version above the associated
    /// value.
    case superseded(UInt64)
    /// The replica is not active in the epoch of the change, or its server lacks the volume.
    case wrongEpoch(VolumeID)
    /// Another member has too many queued changes, so the change is retried in the same epoch.
    case overloaded
    /// Another member rejected the change without applying it, for example because it is read-only;
    /// a retry would fail too.
    case refused(String)
    /// Another member did not respond, or failed midway. It may or may not have the change.
    case indeterminate(String)

    // MARK: Failures of the whole change

    /// The other replicas could not be located, or one of them refused the change or failed.
    ///
    /// The change may still take effect.
    case replicas(String)
    /// The client should retry. The change may still take effect.
    case busy(String)
    /// The local replica is closed or is not a member. `members` lists the known members, if any.
    case notMember(VolumeID, members: [String])
    /// The change was forwarded to the server at this address, which returned an error.
    case forwarded(String, Response)

    /// An error response from another server, kept so that it can be relayed to the client.
    package struct Response: Sendable {
        package let status: Int
        package let headers: [(name: String, value: String)]
        package let body: [UInt8]
        /// The error message in the body.
        let reason: String

        package init(
            status: Int, headers: [(name: String, value: String)], body: [UInt8], reason: String
        ) {
            self.status = status
            self.headers = headers
            self.body = body
            self.reason = reason
        }
    }

    package var description: String {
        switch self {
        case .local(let error): error.description
        case .superseded: LegacyError.concurrentChange
        case .wrongEpoch(let id): "this replica of volume \(id) is not active in that epoch"
        case .overloaded: "a replica is overloaded, try again"
        case .refused(let text), .indeterminate(let text), .replicas(let text), .busy(let text):
            text
        case .notMember(let id, _):
            "this replica of volume \(id) is stale: look up the volume again"
        case .forwarded(let address, let response): "\(address): \(response.reason)"
        }
    }
}
