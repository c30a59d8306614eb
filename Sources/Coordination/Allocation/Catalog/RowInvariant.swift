import Model
import ReplicaControl

/// A rule that every change of a ``VolumeRow`` keeps.
///
/// The leader checks a change before it proposes it. ``Catalog/apply(_:)`` must not, because
/// entries from before a rule existed have to replay.
package enum RowInvariant: String, Sendable, CaseIterable {
    case epochsRise = "epochs never fall"
    case stagesFollow = "stages follow the life cycle"
    case membersChangeWithEpoch = "other members, or a return to epochs, need a new member epoch"
    case encodingsEndWithEpoch = "a ready encoding is retired only with a new member epoch"
    case encodingsStayReady = "a ready encoding never becomes pending"
    case memberEpochWasBegun = "the member epoch is at most the newest epoch"
    case oneRolePerDirectory = "a directory has one role"
    case membersFitMode = "an established volume has members, and in single mode exactly one"
    case unequalMembersAreCompatible = "members that may differ are in compatibility mode"
    case retiredIsNotListed = "a retired encoding is not listed"
    case resumableIsRetired = "a resumable upload is retired"

    /// Returns the first rule that replacing `old` with `new` would break.
    ///
    /// A rule that the stored row already breaks does not count, or that row could never change.
    package static func check(_ old: VolumeRow?, _ new: VolumeRow) -> RowInvariant? {
        guard let old else { return allCases.first { !$0.holds(new, new) } }
        return allCases.first { !$0.holds(old, new) && $0.holds(old, old) }
    }

    private func holds(_ old: VolumeRow, _ new: VolumeRow) -> Bool {
        let hasNewEpoch = new.memberEpoch > old.memberEpoch
        let ready = old.encodings.listed.lazy.filter(\.isReady).map(\.encoding.id)
        switch self {
        case .epochsRise: return new.epoch >= old.epoch && new.memberEpoch >= old.memberEpoch
        case .stagesFollow:
            return new.stage == old.stage || old.stage.successors.contains(new.stage)
        case .membersChangeWithEpoch:
            guard new.stage == .established, new.mode == .epochs, old.stage != .creating else {
                return true
            }
            return hasNewEpoch || (old.mode == .epochs && new.hasMembers(of: old))
        case .encodingsEndWithEpoch:
            return hasNewEpoch || !ready.contains(where: new.encodings.retired.contains)
        case .encodingsStayReady: return ready.allSatisfy { new.encodings[$0]?.isReady != false }
        case .memberEpochWasBegun: return new.memberEpoch <= new.epoch
        case .oneRolePerDirectory:
            return new.replicas.allSatisfy { one in
                new.replicas.count { $0.directory == one.directory } == 1
            }
        case .membersFitMode:
            let count = new.members.count
            return new.stage != .established || (new.mode == .single ? count == 1 : count > 0)
        case .unequalMembersAreCompatible:
            return new.mode == .compatibility || (new.stage != .adopting && !new.hasDiverged)
        case .resumableIsRetired:
            return new.encodings.resumable.map { new.encodings.retired.contains($0.id) } ?? true
        case .retiredIsNotListed:
            return new.encodings.retired.allSatisfy { new.encodings[$0] == nil }
        }
    }
}

extension VolumeRow.Stage {
    fileprivate var successors: [VolumeRow.Stage] {
        switch self {
        case .creating: [.established, .adopting, .deleted]
        case .adopting, .converting: [.established, .deleted]
        case .established: [.adopting, .deleted]
        // An operator may accept a replica that was found later, or convert SeaweedFS's shards.
        // A mirror creates the volume again if the other site has it.
        case .deleted: [.established, .converting, .creating]
        }
    }
}
