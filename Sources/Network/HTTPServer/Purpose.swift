package import Access

/// What a request to a master or volume server would do with the rights of an admitted caller.
///
/// The purpose decides which browsers and host names get these rights.
package enum Purpose: Sendable {
    /// The request reads from a port that serves only weed's own pages.
    case reading
    /// The request reads from a port that also serves uploaded files, each of which can be a page.
    case readingBesideFiles
    /// The request assigns an id, or changes one file.
    case writing
    /// The request changes the cluster or many files, or lists file ids.
    case administering

    /// Returns why a request may not get the rights of its address.
    ///
    /// `isOwnHost` judges the `Host` header, and is called only if the result depends on it.
    func doubt(about request: HTTPRequest, isOwnHost: (String) -> Bool) -> Caller.Doubt? {
        switch (Initiator(request), self) {
        // A script can send a GET that looks like a program's, but only under the name of its own page.
        case (.program, .administering) where request.method == .get || request.method == .head,
            (.addressBar, .reading), (.addressBar, .readingBesideFiles), (.ownPage, .reading):
            request.header("host").flatMap { isOwnHost($0) ? nil : .foreignHost($0) }
        case (.program, _): nil
        case (.addressBar, _), (.ownPage, _), (.otherPage, _): .webPage
        }
    }
}

extension Caller {
    /// Identifies the sender of an HTTP request to a server with these `names`.
    package init(
        _ request: HTTPRequest, _ exchange: Exchange, _ purpose: Purpose, _ names: HostNames
    ) {
        self.init(
            exchange.remoteAddress, ip: exchange.remoteIP, hasCertificate: exchange.isPeerVerified)
        let isTrusted = exchange.connection.isFromProxy
        // A client that speaks TLS to this server has compared the name with the certificate.
        doubt = purpose.doubt(about: request) {
            (exchange.isEncrypted && !isTrusted) || names.contains($0)
        }
        isBarred = doubt != nil && purpose == .administering
        // Not even a trusted proxy may lend its own address to a client that it does not name.
        let hidesClient = request.isProxied && (!isTrusted || exchange.connection.forwarded == nil)
        if hidesClient, !isBarred { doubt = .proxy }
    }
}
