/// The actions of a new key, as the gateway's own parser accepts them.
package struct KeyActions: Sendable {
    /// The actions of a key that may use a bucket.
    package static let usual = ["Read", "Write", "List"]
    package static let readOnly = ["Read", "List"]
    package static let admin = [Identity.Right.admin.rawValue]

    /// The actions as the key file spells them.
    package private(set) var all: [String] = []

    /// Applies each action to each of the `scopes`, such as `photos`, `photos/2026/*` or `*`.
    ///
    /// Without scopes, an action needs one of its own, so that no key reaches all buckets by oversight.
    package init(_ actions: [String], on scopes: [String]) throws(KeyRing.Invalid) {
        for action in actions {
            let name = action.prefix(1).uppercased() + action.dropFirst()
            guard Identity.Grant(name) != nil else {
                throw .init("\(action.debugDescription) is no action: \(Identity.Grant.advice)")
            }
            if name.contains(":") {
                guard scopes.isEmpty else {
                    throw .init("\(action.debugDescription) names its bucket, so leave out -bucket")
                }
                try add(name)
            } else if scopes.isEmpty, [name] != Self.admin {
                throw .init(
                    "say which bucket the key may use, as in -bucket=photos, or -bucket='*' for all; "
                        + "-admin alone allows everything")
            } else {
                for scope in scopes.isEmpty ? ["*"] : scopes {
                    try add(scope == "*" ? name : "\(name):\(scope)")
                }
            }
        }
    }

    private mutating func add(_ action: String) throws(KeyRing.Invalid) {
        guard Identity.Grant(action)?.scope.canMatchBucket == true else {
            throw .init(
                "\(action.debugDescription) would grant nothing: name a bucket, as in photos, or a "
                    + "part of one, as in photos/2026/*")
        }
        if !all.contains(action) { all.append(action) }
    }
}
