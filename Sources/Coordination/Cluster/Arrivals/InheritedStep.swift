import Allocation
import Model
import ReplicaControl

/// The step that a copied volume takes whatever its age and size, because its source has taken it.
///
/// Age alone would miss a source that was overwritten after its step, tiered early, or encoded by
/// hand. The copy would then stay plain, and need more room than its source.
enum InheritedStep {
    case encode, tier

    /// Returns `nil` if the source has full replicas, or the cluster would never take such a step.
    init?(from base: BaseKind?, under rule: CollectionRule?, _ settings: SchedulerSettings) {
        guard let base else { return nil }
        // A rule's `encodeAfter` overrides the cluster's setting, and can also turn encoding off.
        let encodes =
            rule?.encodeAfter == nil ? settings.encodeAfter != nil : rule?.encodeAfterSeconds != nil
        if base == .objects, rule?.tierAfterSeconds != nil {
            self = .tier
        } else if encodes {
            self = .encode
        } else {
            return nil
        }
    }
}
