import Model

extension JSON {
    private static let policyDepthLimit = 8

    /// Parses the policy of a bucket or form.
    ///
    /// Returns `nil` also for a `null`, a fraction or a repeated name, since ignoring one could grant
    /// more than the author meant to.
    static func policy(_ bytes: [UInt8]) -> [String: JSON]? {
        guard String(validating: bytes, as: UTF8.self) != nil,
            let json = try? JSON(bytes, depthLimit: policyDepthLimit), json.fitsPolicy
        else { return nil }
        return json.members
    }

    private var fitsPolicy: Bool {
        switch content {
        case .text, .integer, .flag: true
        case .null, .number, .unreadable: false
        case .list(let items): items.allSatisfy(\.fitsPolicy)
        case .object(let fields):
            fields.count == members?.count && fields.allSatisfy(\.value.fitsPolicy)
        }
    }

    /// The items of a list, or else the value itself, which a policy may write in place of a list of one.
    var oneOrMore: [JSON] { items ?? [self] }
}
