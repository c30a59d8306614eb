public import Access

/// Authorizes the calls to a server.
public struct RPCGate: Sendable {
    let refusal: @Sendable (Permission, Caller) -> RPCError?
    let admitsAfterLookup: @Sendable (Permission, Caller) async -> Bool

    /// Creates a gate.
    ///
    /// `refusal` returns `nil` if the caller has the permission, and must not block.
    /// `admitsAfterLookup` gives a refused caller a second chance, and may wait for DNS lookups.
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
    /// Returns whether `caller` can be authorized for a method without waiting for DNS.
    func admits(_ caller: Caller, to path: String) -> Bool {
        admits(caller, needing: methods[path]?.permission)
    }

    /// Returns whether `caller` has a method's permission, without waiting for DNS.
    func admits(_ caller: Caller, needing permission: Permission?) -> Bool {
        guard let gate else { return true }
        return permission.map { gate.refusal($0, caller) == nil } ?? false
    }

    /// Throws unless `caller` is authorized; a method that declares no permission is always denied.
    func admit(_ caller: Caller, to path: String) async throws(RPCError) {
        guard let gate else { return }
        guard let permission = methods[path]?.permission else {
            throw RPCError(code: .permissionDenied, message: "\(path) declares no permission")
        }
        guard let refusal = gate.refusal(permission, caller) else { return }
        guard await gate.admitsAfterLookup(permission, caller) else { throw refusal }
    }
}
