package import Access
package import HTTPServer
import Log
import Model
import Sockets

/// How a volume server applies the access policy to HTTP requests.
extension VolumeService {
    package var policy: AccessPolicy { configuration.access.policy }

    /// Returns whether a request has a permission, and responds with 401 if not.
    ///
    /// If a token (JWT) is required, it must be for `fileID`, by default the file in the path.
    package func authorize(
        _ permission: Permission, _ request: HTTPRequest, _ exchange: Exchange,
        fileID: String? = nil
    ) -> Bool {
        if permission == .read, !configuration.access.guardsReads { return true }
        return access(permission, request, exchange, fileID: fileID, isUpload: false).isGranted
    }

    /// Like ``authorize(_:_:_:fileID:)``; only an upload can be granted with limits.
    func access(
        _ permission: Permission, _ request: HTTPRequest, _ exchange: Exchange,
        fileID: String? = nil,
        isUpload: Bool
    ) -> (isGranted: Bool, limits: UploadLimits?) {
        let caller = Caller(exchange)
        if permission == .write, configuration.access.admitsWithoutToken(caller) {
            return (true, nil)
        }
        let policy = policy
        let isOutside = !policy.grants(permission, to: caller)
        guard !isOutside || isUpload && policy.takesPublicUploads else {
            return (refuse(caller, policy, request, exchange), nil)
        }
        guard permission == .read || permission == .write else { return (true, nil) }
        let keys = permission == .read ? policy.readTokens : policy.writeTokens
        guard keys.hasKey else { return (!isOutside, nil) }
        do throws(TokenError) {
            let (bearer, limits) = try keys.verify(
                request.token, forUploadOf: fileID ?? request.path)
            if let limits {
                guard isUpload else { throw .uploadOnly }
                return (true, limits)
            }
            guard
                isOutside
                    || permission == .write && bearer == .client
                        && request.exceedsOneFile(hasReadKey: policy.readTokens.hasKey)
                        && !policy.admits(caller)
            else { return (true, nil) }
            return (refuse(caller, policy, request, exchange), nil)
        } catch {
            counters.count(counters.invalidTokens)
            if invalidTokenCallers.record(caller) {
                logger.warning(
                    "request without a valid token \(keys.isRequired ? "refused" : "served")",
                    metadata: ["remote": caller.address, "reason": "\(error)"])
            }
            guard keys.isRequired || isOutside else { return (true, nil) }
            respond(exchange, to: request, 401, error: "wrong jwt: \(error)")
            return (false, nil)
        }
    }

    /// Returns whether a read asks for a deleted file, which only writers may do on this server.
    func limitsDeletedRead(_ request: HTTPRequest) -> Bool {
        request.hasQuery && configuration.deletedFileReaders == .writers
            && ReadQuery(request.query).includesDeleted
    }

    /// Returns whether the caller is admitted, or holds a write token for the request's file.
    func mayWrite(_ request: HTTPRequest, _ exchange: Exchange) -> Bool {
        let caller = Caller(exchange)
        let policy = policy
        if policy.admits(caller) { return true }
        return policy.grants(.write, to: caller) && policy.writeTokens.hasKey
            && (try? policy.writeTokens.verify(request.token, for: request.path)) != nil
    }

    /// Responds with 401 and returns `false`.
    private func refuse(
        _ caller: Caller, _ policy: AccessPolicy, _ request: HTTPRequest, _ exchange: Exchange
    ) -> Bool {
        var refusal = policy.refusal(of: caller, on: "volume server")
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
        return false
    }
}

extension AccessControl {
    /// Whether a response may show the cookies of file ids.
    package func showsCookies(to exchange: Exchange) -> Bool { policy.admits(Caller(exchange)) }

    /// Returns an error message, with the cookies of file ids masked for an untrusted caller.
    func visibleText(_ message: String, for exchange: Exchange) -> String {
        showsCookies(to: exchange) ? message : CookieMask.text(message)
    }
}

extension Caller {
    fileprivate init(_ exchange: Exchange) {
        self.init(
            exchange.remoteAddress, ip: exchange.remoteIP, hasCertificate: exchange.isPeerVerified)
    }
}

extension HTTPRequest {
    /// Returns whether a write needs more trust than a client's token for one file gives.
    ///
    /// A chunk manifest (`cm=true`) does if reads require tokens (`hasReadKey`). Servers fetch the
    /// files that it lists with their own tokens, so the client could use it to read any file.
    ///
    /// A replication request (``MemberMessage``) always does. It can carry a manifest too, and it
    /// changes only one replica, so the client could make the replicas diverge.
    fileprivate func exceedsOneFile(hasReadKey: Bool) -> Bool {
        hasHeader(MemberMessage.epochHeader)
            || hasReadKey && hasQuery && UploadHead.isTrue(query["cm"])
    }

    /// The request's token, from `?jwt=`, else `Authorization: Bearer`, else the HTTP cookie `AT`.
    fileprivate var token: String? {
        if hasQuery, let token = query["jwt"], !token.isEmpty { return token }
        if let value = header("authorization") {
            let parts = value.split(separator: " ", maxSplits: 1)
            if parts.count == 2, parts[0].lowercased() == "bearer" {
                return parts[1].utf8.trimmedText
            }
        }
        return cookie("AT")
    }
}
