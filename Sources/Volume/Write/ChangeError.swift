import HTTPClient
import Model
import Needles

/// Why a change was not acknowledged.
enum ChangeError: Error, Sendable, CustomStringConvertible {
    /// The local replica refused it, or failed.
    case local(NeedleError)
    /// Other replicas are unknown, refused it, or failed.
    case replicas(String)
    /// It has to be tried again.
    case busy(String)
    /// A newer change of this version is here.
    case outrun(UInt64)
    /// The sender is a member of another epoch.
    case wrongEpoch(VolumeID)
    /// The local replica is no member; these servers are, as far as it knows.
    case notMember(VolumeID, members: [String])
    /// The server that it was forwarded to answered this.
    case forwarded(String, ClientAnswer)

    var description: String {
        switch self {
        case .local(let error): error.description
        case .replicas(let text), .busy(let text): text
        case .outrun: LegacyError.concurrentChange
        case .wrongEpoch(let id): "this replica of volume \(id) is not active in that epoch"
        case .notMember(let id, _):
            "this replica of volume \(id) is stale: look up the volume again"
        case .forwarded(let address, let answer): "\(address): \(CopyMessage.reason(answer))"
        }
    }

    /// The same, but ``busy(_:)`` if the cause is a stall of the volume's directory.
    func recognizingStall(of volume: Volume) -> ChangeError {
        guard case .local(let error) = self else { return self }
        return volume.monitor?.stall(in: error).map { .busy($0) } ?? self
    }

    /// Other replicas did not make a change, for this reason.
    static func notReplicated(_ mutation: Mutation, _ reason: String) -> ChangeError {
        let volume = mutation.id.volume
        guard case .put = mutation.kind else {
            return .replicas("failed to delete on replicas of volume \(volume): \(reason)")
        }
        return .replicas("failed to write to replicas for volume \(volume): \(reason)")
    }
}
