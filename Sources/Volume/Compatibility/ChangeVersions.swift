import HTTPClient
import HTTPServer
import Platform

/// Which change of a file came last, so that all replicas keep the same one: a request that timed out may
/// arrive after a newer one, and concurrent changes may reach a third replica in either order.
///
/// Each change is told with a version above all that the server that leads it has seen. A replica refuses
/// what is older than the newest it has, and the change is begun anew.
struct ChangeVersions {
    /// The header with the version of a change, and in a refusal with that of the newest one; in lower
    /// case, as it is looked for.
    static let header: StaticString = "x-change-version"
    /// How long a version is remembered at least: as long as an older change can be on its way.
    static let keepTime = CopyMessage.largeTimeout
    /// Files in each of the two tables; beyond it those are forgotten that changed first.
    static let limit = 1 << 17

    private var recent: [NeedleRef: UInt64] = [:]
    private var earlier: [NeedleRef: UInt64] = [:]
    private var turned = ContinuousClock.now

    /// The newest version known; 0 when the file did not change for a while.
    func newest(_ file: NeedleRef) -> UInt64 { recent[file] ?? earlier[file] ?? 0 }

    /// Notes a version that is no older than the newest one.
    mutating func note(_ file: NeedleRef, _ version: UInt64) {
        let now = ContinuousClock.now
        if recent.count >= ChangeVersions.limit || now - turned > ChangeVersions.keepTime {
            earlier = recent
            recent = [:]
            turned = now
        }
        recent[file] = version
    }

    /// The version that a request tells.
    static func version(of request: HTTPRequest) -> UInt64? {
        request.header(header).flatMap { UInt64($0) }
    }

    /// The newer version for which a replica refused a change.
    static func newest(in response: ClientResponse) -> UInt64? {
        response.head.header(header).flatMap { UInt64($0) }
    }
}
