package import Access
package import HTTPServer
import Log
import Model
import Sockets

/// How a volume server carries out the decisions of ``AccessRequest``.
extension VolumeService {
    package var policy: AccessPolicy { configuration.access.policy }

    /// Returns whether a request has a permission, and responds with 401 if not.
    ///
    /// If a token (JWT) is required, it must be for `fileID`, by default the file in the path.
    package func authorize(
        _ permission: Permission, _ request: HTTPRequest, _ exchange: Exchange,
        for purpose: Purpose, fileID: String? = nil
    ) -> Bool {
        if permission == .read, !configuration.access.guardsReads { return true }
        let decision = checkAccess(
            permission, request, exchange, for: purpose, fileID: fileID, isUpload: false)
        if case .refused = decision { return false }
        return true
    }

    /// Decides a request, reports an invalid token, and responds with 401 to a refused request.
    func checkAccess(
        _ permission: Permission, _ request: HTTPRequest, _ exchange: Exchange,
        for purpose: Purpose, fileID: String? = nil, isUpload: Bool
    ) -> AccessDecision {
        let caller = Caller(request, exchange, purpose, configuration.access.hostNames)
        // Most servers have no keys, and this test spares their writes a copy of the policy.
        if permission == .write, configuration.access.admitsWithoutToken(caller) {
            return .granted(nil)
        }
        let policy = policy
        let decision = AccessRequest(
            request: request, caller: caller, permission: permission, fileID: fileID,
            isUpload: isUpload
        ).decide(under: policy)
        switch decision {
        case .granted: break
        case .tolerated(let error): report(error, from: caller, outcome: "served")
        case .refused(.invalidToken(let error)):
            report(error, from: caller, outcome: "refused")
            respond(exchange, to: request, 401, error: "wrong jwt: \(error)")
        case .refused(.untrustedCaller): refuse(caller, policy, request, exchange)
        }
        return decision
    }

    /// Returns whether a read asks for a deleted file, which only writers may do on this server.
    func limitsDeletedRead(_ request: HTTPRequest) -> Bool {
        request.hasQuery && configuration.deletedFileReaders == .writers
            && ReadQuery(request.query).includesDeleted
    }

    /// Returns whether the caller is admitted, or holds a write token for the request's file.
    func mayWrite(_ request: HTTPRequest, _ exchange: Exchange) -> Bool {
        let caller = Caller(request, exchange, .readingBesideFiles, configuration.access.hostNames)
        return AccessRequest(request: request, caller: caller, permission: .write)
            .isFromWriter(under: policy)
    }

    /// Counts an invalid token, and logs it unless the caller was logged recently.
    private func report(_ error: TokenError, from caller: Caller, outcome: String) {
        counters.count(counters.invalidTokens)
        guard invalidTokenCallers.record(caller) else { return }
        logger.warning(
            "request without a valid token \(outcome)",
            metadata: ["remote": caller.address, "reason": "\(error)"])
    }

    /// Responds with 401, or with 403 to a browser on an admitted machine, and says how to admit the caller.
    private func refuse(
        _ caller: Caller, _ policy: AccessPolicy, _ request: HTTPRequest, _ exchange: Exchange
    ) {
        var refusal = policy.refusal(of: caller, on: "volume server")
        if policy.doubtsBrowser(caller) {
            return respond(exchange, to: request, 403, error: refusal)
        }
        if request.hasHeader("origin"), request.token != nil {
            refusal +=
                "; a browser can upload with jwt.signing.public_uploads and a token from /dir/assign?uploadOnly=true"
        }
        if policy.hasWhiteList {
            respondEmpty(exchange, to: request, 401) {
                $0.add(AccessControl.refusalHeader, refusal)
            }
        } else {
            respond(exchange, to: request, 401, error: refusal)
        }
    }
}

extension AccessControl {
    /// Returns whether the sender of a read is admitted, so that it may see cookies and buckets.
    package func admitsReader(_ request: HTTPRequest, _ exchange: Exchange) -> Bool {
        policy.admits(Caller(request, exchange, .readingBesideFiles, hostNames))
    }

    /// Returns an error message, without what only an admitted caller may see.
    func visibleText(_ message: String, for request: HTTPRequest, _ exchange: Exchange) -> String {
        admitsReader(request, exchange) ? message : PublicText.text(message)
    }
}
