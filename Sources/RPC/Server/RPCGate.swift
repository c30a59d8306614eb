public import Access

/// Decides who may call the methods of a server.
public struct RPCGate: Sendable {
    let refusal: @Sendable (Permission, Caller) -> RPCError?
    let admitsAfterLookup: @Sendable (Permission, Caller) async -> Bool

    /// A gate whose `refusal` is `nil` for a caller with the permission; it must not block.
    ///
    /// `admitsAfterLookup` may wait for name resolution, and overrule a refusal.
    public init(
        refusal: @escaping @Sendable (Permission, Caller) -> RPCError?,
        admitsAfterLookup: @escaping @Sendable (Permission, Caller) async -> Bool = { _, _ in false
        }
    ) {
        self.refusal = refusal
        self.admitsAfterLookup = admitsAfterLookup
    }
}

extension ServerRules {
    /// Whether a caller is known to be allowed a method, without waiting.
    func admits(_ caller: Caller, to path: String) -> Bool {
        guard let gate = routes.gate else { return true }
        return routes.permissions[path].map { gate.refusal($0, caller) == nil } ?? false
    }

    /// Throws unless a caller is allowed a method; one that declares no permission is denied.
    func admit(_ caller: Caller, to path: String) async throws(RPCError) {
        guard let gate = routes.gate else { return }
        guard let permission = routes.permissions[path] else {
            throw RPCError(code: .permissionDenied, message: "\(path) declares no permission")
        }
        guard let refusal = gate.refusal(permission, caller) else { return }
        guard await gate.admitsAfterLookup(permission, caller) else { throw refusal }
    }
}
