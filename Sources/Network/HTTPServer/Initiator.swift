/// What has caused a request, as far as the headers tell that a web page cannot forge.
///
/// Servers admit callers by their address, which a browser lends to every page that it shows.
enum Initiator: Sendable {
    case program
    /// An address that was typed, or a link from outside the browser, with all its redirects.
    case addressBar
    /// A browser that shows the response to the user, or to a page of this same server, but to no other.
    case ownPage
    /// A page of another host or port.
    case otherPage

    init(_ request: HTTPRequest) {
        if let site = request.header("sec-fetch-site") {
            // The status pages link to each other across ports.
            let isLink = site == "same-site" && request.header("sec-fetch-dest") == "document"
            self =
                site == "none"
                ? .addressBar : (site == "same-origin" || isLink) ? .ownPage : .otherPage
        } else if let page = request.header("origin") ?? request.header("referer") {
            let parts = page.split(separator: "/", maxSplits: 3, omittingEmptySubsequences: false)
            let isOwn = parts.count >= 3 && parts[2] == request.header("host") ?? ""
            self = isOwn ? .ownPage : .otherPage
        } else if request.method == .get || request.method == .head {
            // Over plain HTTP to another machine, a browser's GET can lack all three headers. Another
            // page could read the response only if it had sent `Origin`.
            self = Self.namesBrowser(request) ? .ownPage : .program
        } else {
            // A page's other requests have `Origin`. Every replicated write comes here, and must not
            // pay for the search of the agent's name.
            self = .program
        }
    }

    private static func namesBrowser(_ request: HTTPRequest) -> Bool {
        // Every assign comes here, so the first letter of `Mozilla` spares it the search.
        let mayBeBrowser = request.withHeader("user-agent") { agent in
            guard let agent else { return false }
            return !agent.isEmpty && agent[0] == UInt8(ascii: "M")
        }
        guard mayBeBrowser, let agent = request.header("user-agent") else { return false }
        return agent.contains("AppleWebKit/") || agent.contains("Gecko/")
    }
}
