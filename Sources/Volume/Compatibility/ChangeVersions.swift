import HTTPClient
import HTTPServer
import Platform

/// The newest version of each recently changed file, so that all replicas keep the same change.
///
/// A request that timed out may arrive after a newer one, and concurrent changes may reach a third
/// replica in either order. So a coordinator gives each change a version above any it has seen for
/// the file. A replica refuses a version older than its newest, and the coordinator retries.
/// Guarded by the lock of ``HintLog``.
struct ChangeVersions {
    /// The header that carries the version of a change or, in a refusal, the replica's newest
    /// version.
    ///
    /// It is lower case for lookups.
    static let header: StaticString = "x-change-version"
    /// How long a version is remembered; this covers the time that an older change can be in
    /// flight.
    static let keepTime = ReplicaUpload.largeTimeout
    /// The maximum number of files in `recent`; when it fills up, it replaces `earlier`.
    static let limit = 1 << 17

    private var recent: [NeedleRef: UInt64] = [:]
    private var earlier: [NeedleRef: UInt64] = [:]
    private var rotatedAt = ContinuousClock.now

    /// Returns the newest known version, or 0 if the file has not changed recently.
    func newest(_ file: NeedleRef) -> UInt64 { recent[file] ?? earlier[file] ?? 0 }

    /// Records a version, which must not be older than the file's newest.
    mutating func note(_ file: NeedleRef, _ version: UInt64) {
        let now = ContinuousClock.now
        if recent.count >= ChangeVersions.limit || now - rotatedAt > ChangeVersions.keepTime {
            earlier = recent
            recent = [:]
            rotatedAt = now
        }
        recent[file] = version
    }

    /// Returns the version in a request's header.
    static func version(of request: HTTPRequest) -> UInt64? {
        request.header(header).flatMap { UInt64($0) }
    }

    /// Returns the newer version that made a replica refuse a change.
    static func newest(in response: ClientResponse) -> UInt64? {
        response.head.header(header).flatMap { UInt64($0) }
    }
}
