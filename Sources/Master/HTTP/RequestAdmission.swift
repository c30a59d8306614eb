import Access
import HTTPServer

/// Who has sent an HTTP request to a master, and what that caller may do and see.
struct RequestAdmission {
    /// The header with which a master marks the requests that it forwards; its value is the node id.
    static let forwardedHeader: StaticString = "x-weed-forwarded"
    /// A second value of that header, which says that the forwarding master admits its client.
    ///
    /// No client can add it, because a request that has the header is not forwarded.
    static let admittedMark = "admitted"

    let caller: Caller
    private let core: MasterCore
    private let request: HTTPRequest

    init(_ route: Route, _ request: HTTPRequest, _ exchange: Exchange, _ core: MasterCore) {
        let purpose = route.purpose(isReading: request.method == .get || request.method == .head)
        caller = Caller(request, exchange, purpose, core.configuration.access.hostNames)
        self.core = core
        self.request = request
    }

    /// Returns the refusal for a caller that lacks `permission`, or `nil` if it is authorized.
    func refusal(of permission: Permission) -> Reply? {
        let policy = core.policy
        if policy.grants(permission, to: caller) || isFromMember { return nil }
        let refusal = policy.refusal(of: caller, on: "master")
        if policy.doubtsBrowser(caller) { return .error(403, refusal) }
        return policy.hasWhiteList ? Reply(status: 401, refusal: refusal) : .error(401, refusal)
    }

    /// Whether the client is admitted, so that it may see cookies and the names of buckets.
    ///
    /// Followers forward the requests for status pages from any client, and say whether they admit it.
    var isClientAdmitted: Bool {
        guard let marks = request.list(Self.forwardedHeader) else {
            return core.policy.admits(caller)
        }
        return isFromMember && marks.hasSuffix(", \(Self.admittedMark)")
    }

    /// Whether another Raft member has forwarded the request, and so has authorized it.
    ///
    /// Node ids are public, so a proxy or browser on a master's machine could pass the header on.
    private var isFromMember: Bool {
        guard caller.doubt == nil, let mark = request.header(Self.forwardedHeader) else {
            return false
        }
        return core.masters.isMember(mark, at: caller.address)
    }
}
