import Access

/// Whether a master serves a gRPC call.
///
/// The decision is pure. ``MasterCore`` reports the caller and makes the error.
enum CallDecision: Equatable {
    case granted
    /// The caller lacks a permission that every cluster requires.
    case refused
    /// The caller lacks a permission that only some clusters enforce, and is reported either way.
    case unlisted(isRefused: Bool)
    /// The caller must try again, because this master does not know yet whether it enforces.
    case undecided

    /// Decides a call; the closures are called only if the result depends on them.
    init(
        _ permission: Permission, for caller: Caller, under policy: AccessPolicy,
        isMaster: () -> Bool, isEnforced: () -> Bool?
    ) {
        if policy.grants(permission, to: caller, isMaster: isMaster) {
            self = .granted
        } else if !permission.needsEnforcement {
            self = .refused
        } else if let isEnforced = isEnforced() {
            self = .unlisted(isRefused: isEnforced)
        } else {
            self = .undecided
        }
    }

    var isServed: Bool { self == .granted || self == .unlisted(isRefused: false) }
}
