import Access
import HTTPServer

/// Whether a volume server serves an HTTP request.
enum AccessDecision: Equatable {
    /// Serve the request. Only an upload can have limits, which its handler enforces.
    case granted(UploadLimits?)
    /// Serve the request, because tokens are not required yet, but report its invalid token.
    case tolerated(TokenError)
    case refused(Reason)

    enum Reason: Equatable {
        /// The request needs an admitted caller.
        case untrustedCaller
        case invalidToken(TokenError)
    }
}

/// An HTTP request to a volume server, with its sender and the permission that it needs.
///
/// The decisions are pure. ``VolumeService`` logs, counts and responds.
struct AccessRequest {
    let request: HTTPRequest
    let caller: Caller
    let permission: Permission
    /// The file that a token must name, if that is not the file in the path.
    var fileID: String?
    /// Whether the request uploads a file, which is all that a token with limits allows.
    var isUpload = false

    /// Decides the request at `now`, in Unix seconds.
    func decide(
        under policy: AccessPolicy, at now: @autoclosure () -> Double = TokenKeys.now
    ) -> AccessDecision {
        let keys = keys(of: policy)
        let isPermitted = policy.grants(permission, to: caller)
        // A caller without the permission may still hold a token with limits.
        let mayBePublicUpload = isUpload && policy.takesPublicUploads && !caller.isBarred
        guard let keys, isPermitted || mayBePublicUpload else {
            return isPermitted ? .granted(nil) : .refused(.untrustedCaller)
        }

        let bearer: TokenKeys.Bearer
        do throws(TokenError) {
            let token = try keys.verify(
                request.token, forUploadOf: fileID ?? request.path, now: now())
            if let limits = token.limits {
                guard isUpload else { throw .uploadOnly }
                return .granted(limits)
            }
            bearer = token.bearer
        } catch {
            let needsToken = keys.isRequired || (permission == .write && !policy.admits(caller))
            return needsToken ? .refused(.invalidToken(error)) : .tolerated(error)
        }

        guard isPermitted else { return .refused(.untrustedCaller) }
        let needsAdmission = bearer == .client && exceedsOneFile
        return needsAdmission && !policy.admits(caller) ? .refused(.untrustedCaller) : .granted(nil)
    }

    /// Returns whether the caller is admitted, or holds a write token for the request's file.
    func isFromWriter(
        under policy: AccessPolicy, at now: @autoclosure () -> Double = TokenKeys.now
    ) -> Bool {
        if policy.admits(caller) { return true }
        guard policy.grants(.write, to: caller), policy.writeTokens.hasKey else { return false }
        return (try? policy.writeTokens.verify(request.token, for: request.path, now: now())) != nil
    }

    /// Returns the keys that verify the request's token, or `nil` if no token is looked at.
    private func keys(of policy: AccessPolicy) -> TokenKeys? {
        switch permission {
        case .read: policy.readTokens.hasKey ? policy.readTokens : nil
        case .write: policy.writeTokens.hasKey ? policy.writeTokens : nil
        case .anyone, .admin, .peer, .assign, .join, .lookUp: nil
        }
    }

    /// Whether this is a write that needs more trust than a client's token for one file.
    ///
    /// A chunk manifest (`cm=true`) does. Servers read and delete the files that it lists with their
    /// own tokens, so the client could use it to read or delete any file.
    ///
    /// So does a replication request (``MemberMessage``). It can carry a manifest too, and it
    /// changes only one replica, so the client could make the replicas diverge.
    private var exceedsOneFile: Bool {
        guard permission == .write else { return false }
        return request.hasHeader(MemberMessage.epochHeader)
            || (request.hasQuery && UploadHead.isTrue(request.query["cm"]))
    }
}

extension HTTPRequest {
    /// The request's token, from `?jwt=`, else `Authorization: Bearer`, else the HTTP cookie `AT`.
    var token: String? {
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
