import Model
import Sockets

/// What has caused a request, as far as the headers tell that a web page cannot forge.
///
/// Servers admit callers by their address, which a browser lends to every page that it shows.
package enum Initiator: Sendable {
    /// A program, or a person who has typed the address.
    case operatorOrProgram
    /// A page that this same server has sent.
    case ownPage
    /// A page of another host or port, or a browser that does not say.
    case otherPage

    /// The message of the 403 for a page.
    package static let refusal =
        "web pages may not use this route, and a browser has sent this request: use a weed command, "
        + "or a program such as curl"

    package init(_ request: HTTPRequest) {
        if let site = request.header("sec-fetch-site") {
            self = ["none": .operatorOrProgram, "same-origin": .ownPage][site] ?? .otherPage
        } else if let page = request.header("origin") ?? request.header("referer") {
            self = Self.isOwn(page, host: request.header("host") ?? "") ? .ownPage : .otherPage
        } else if request.method == .get || request.method == .head {
            // Over plain HTTP to another machine, a page's GET can lack all three headers.
            let agent = request.header("user-agent") ?? ""
            let isBrowser = agent.contains("AppleWebKit/") || agent.contains("Gecko/")
            self = isBrowser ? .otherPage : .operatorOrProgram
        } else {
            // A page's other requests have `Origin`. Every replicated write comes here, and must not
            // pay for the search of the agent's name.
            self = .operatorOrProgram
        }
    }

    /// Returns whether a URL is on the server that the `Host` header names.
    ///
    /// A host name proves nothing over plain HTTP, because its owner can point it at this server
    /// after the page has loaded.
    private static func isOwn(_ url: String, host: String) -> Bool {
        let parts = url.split(separator: "/", maxSplits: 3, omittingEmptySubsequences: false)
        guard parts.count >= 3, parts[2] == host else { return false }
        let name = HostPort(host)?.host ?? host
        return parts[0] == "https:" || name == "localhost" || IPAddress(name) != nil
    }
}
