import HTTPClient
import HTTPServer
import Platform

/// Orders the writes and deletes of each file in compatibility mode, by version number.
///
/// A request that timed out may arrive after a newer one, and concurrent changes may reach a third
/// replica in either order. So the coordinator, the server that received the client's request,
/// gives each change a version above any that it has seen for the file. A replica refuses a change
/// if it has seen a higher version, and the coordinator then retries with a new version. Guarded by
/// the lock of ``HintLog``.
struct ChangeVersions {
    /// The HTTP header that carries a change's version in a request.
    ///
    /// In a response that refuses the change, it carries the newest version that the replica has
    /// seen.
    ///
    /// The name is in lower case, as `HTTPRequest.header(_:)` requires.
    static let header: StaticString = "x-change-version"
    /// The interval between rotations, which is long enough that a version outlasts any change
    /// still in flight.
    ///
    /// A rotation discards the versions in `earlier`, and moves those in `recent` to `earlier`.
    static let keepTime = ReplicaUpload.largeTimeout
    /// The number of files in `recent` that triggers an early rotation.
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

    static func version(of request: HTTPRequest) -> UInt64? {
        request.header(header).flatMap { UInt64($0) }
    }

    /// Returns the newer version that made a replica refuse a change.
    static func newest(in response: ClientResponse) -> UInt64? {
        response.head.header(header).flatMap { UInt64($0) }
    }
}
