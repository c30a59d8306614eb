import HTTPClient
import HTTPServer
import Model
import Replication

extension Query {
    /// Whether the request changes only this server's replica, as SeaweedFS's servers ask.
    var isForOneReplica: Bool { self["type"] == "replicate" }
}

extension HTTPRequest {
    var isForOneReplica: Bool { hasQuery && query.isForOneReplica }

    /// Whether another volume server replicated or forwarded this request to this one.
    ///
    /// To prevent loops, these requests are normally not forwarded again.
    var isFromServer: Bool {
        guard hasQuery else { return false }
        let query = query
        return query.isForOneReplica || query["proxied"] == "true"
    }
}

extension LocationCache {
    /// Whether a request for a volume that is not here may go to another server.
    ///
    /// A request from another server is forwarded again only if the volume has just moved away, because the
    /// sender may not know that yet.
    func mayForward(_ request: HTTPRequest, for volume: VolumeID) -> Bool {
        !request.isFromServer
            || (hasLeft(volume) && Forwarding.hops(in: request.query) < Forwarding.hopLimit)
    }
}

/// The rules for forwarding a request to another volume server.
enum Forwarding {
    /// The query parameter that a server appends each time it forwards a request.
    ///
    /// All releases use the same parameter.
    static let hopParameter = "proxied=true"
    /// The header by which a server says that it relays the response of a read to its own client.
    static let relayHeader: StaticString = "x-weed-relay"
    /// The maximum number of hops, so that stale locations cannot cause a loop.
    static let hopLimit = 4
    /// The timeout for a forwarded write or delete.
    ///
    /// It is long enough for the receiving server to time out on a replica and then wait for a new
    /// epoch.
    static let timeout = ReplicaUpload.timeout + ReplicaHost.changeTimeout + .seconds(2)

    /// How many servers have forwarded a request.
    static func hops(in query: Query) -> Int { query.items.count { $0 == ("proxied", "true") } }

    /// The headers that are not relayed; each server sets its own CORS headers.
    private static let own = ProxyRequest.localHeaders.union([
        "access-control-allow-origin", "access-control-allow-credentials",
        "access-control-expose-headers", "\(relayHeader)",
    ])

    /// Returns the request headers to forward to the next server.
    static func headers(of request: HTTPRequest) -> [(name: String, value: String)] {
        request.headers.filter { !own.contains($0.name.lowercased()) }
    }

    /// Returns the response headers to relay to the client.
    static func headers(of head: ResponseHead) -> [(name: String, value: String)] {
        head.headers.filter { !own.contains($0.name.lowercased()) }
    }

    /// Returns the path and query of a request, with ``hopParameter`` appended.
    static func path(of request: HTTPRequest) -> String {
        request.hasQuery
            ? "\(request.path)?\(request.rawQuery)&\(hopParameter)"
            : "\(request.path)?\(hopParameter)"
    }
}
