package import Access
package import HTTPClient
package import HTTPServer

/// Serves a master's routes for administration and reports; `MasterAPI` implements it.
///
/// ``MasterHandler`` has authorized each request, and has forwarded those that need the leader.
package protocol MasterAdminHandler: AnyObject, Sendable {
    /// Creates a handler that reaches the other masters through `client`.
    init(core: MasterCore, client: HTTPClient)

    /// Serves a route from this master's own state.
    func serveLocal(_ route: Route, _ request: HTTPRequest, _ exchange: Exchange)

    /// Serves a route of the leader.
    func administer(
        _ route: Route, _ parameters: Parameters, _ request: HTTPRequest, _ exchange: Exchange)

    /// Serves a page or the report, which show cookies and buckets only to an admitted caller.
    func show(_ route: Route, _ request: HTTPRequest, _ exchange: Exchange, isAdmitted: Bool)

    /// Responds to a caller who may not look up files.
    func refuseFilePage(_ request: HTTPRequest, _ exchange: Exchange, from caller: Caller)
}
