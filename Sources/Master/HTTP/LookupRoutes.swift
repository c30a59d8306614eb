import Access
import Cluster
import HTTPClient
import HTTPServer
import Model
import Pages
import Bytes
import Locks
import ReplicaControl

/// The result of a volume lookup.
enum LookupOutcome {
    /// The volume's servers; never empty.
    case found([ServerLocation])
    case missing
    /// The volume exists, but no replica is being served; carries the error message for clients.
    case unavailable(String)
    /// The location is not known yet, and the client should retry after `seconds`.
    ///
    /// Either there is no leader, or a new leader is still waiting for heartbeats.
    case warmingUp(seconds: Int)
}

extension MasterCore {
    /// Finds a volume's servers; an empty `collection` matches any collection.
    ///
    /// A write or delete (`isForChange`) must reach every replica, so the result then includes
    /// servers that have not yet reported to a new leader.
    func lookUp(_ volume: VolumeID, collection: String = "", isForChange: Bool = false)
        -> LookupOutcome
    {
        shared.withLock { shared in
            shared.lookedUp &+= 1
            let places =
                isForChange
                ? shared.allPlaces(of: volume, collection: collection)
                : shared.places(of: volume, collection: collection)
            guard places.isEmpty else { return .found(places) }
            if let seconds = shared.retryAfter { return .warmingUp(seconds: seconds) }
            return shared.topology.unavailability(of: volume, collection: collection).map {
                .unavailable($0)
            }
                ?? .missing
        }
    }

    /// Returns the addresses that a volume's writes and deletes go to; empty for an unknown volume.
    func locations(of volume: VolumeID) throws(PeerError) -> [String] {
        switch lookUp(volume, isForChange: true) {
        case .found(let places): return places.map(\.url)
        case .missing: return []
        case .unavailable(let message): throw PeerError(.failed, message)
        case .warmingUp(let seconds):
            throw PeerError(.failed, "\(AssignRefusal.warmingUp(seconds: seconds))")
        }
    }

    /// Returns a volume's servers with their pre-encoded JSON, for the fast path of a lookup; `nil`
    /// if there are none.
    fileprivate func listedLocations(of volume: VolumeID) -> [AssignTarget]? {
        shared.withLock { shared in
            guard let keys = shared.topology.volumes[volume]?.lookup,
                case let targets = shared.topology.targets(keys), !targets.isEmpty
            else { return nil }
            shared.lookedUp &+= 1
            return targets
        }
    }
}

extension MasterHandler {
    /// The `Retry-After` value for an unavailable volume, in seconds.
    static let unavailableRetry = 5

    func lookup(_ request: HTTPRequest, _ exchange: Exchange) {
        if request.method == .get, !request.hasBody,
            let volume = request.withQuery({ MasterHandler.plainVolume($0) }),
            let locations = core.listedLocations(of: volume)
        {
            var buffer = exchange.takeRecordBuffer(
                capacity: locations.reduce(96) { $0 + $1.location.count + 1 })
            buffer.writeStaticString("{\"volumeOrFileId\":\"")
            buffer.write(decimal: UInt64(volume))
            buffer.writeStaticString("\",\"volumeId\":\"")
            buffer.write(decimal: UInt64(volume))
            buffer.writeStaticString("\",\"locations\":")
            for (index, target) in locations.enumerated() {
                buffer.writeInteger(UInt8(ascii: index == 0 ? "[" : ","))
                buffer.writeBytes(target.location)
            }
            buffer.writeStaticString("]}")
            return sendJSON(buffer, exchange)
        }
        withParameters(request, exchange) { parameters in
            lookupReply(parameters).send(request, exchange)
        }
    }

    /// Parses a query that is exactly `volumeId=<digits>`.
    ///
    /// Returns `nil` for a leading zero, because the response must echo the id as it was sent.
    private static func plainVolume(_ query: Span<UInt8>) -> VolumeID? {
        guard (10...19).contains(query.count), query.extracting(..<9).is("volumeId="),
            query[9] != 0x30
        else { return nil }
        var value: UInt64 = 0
        for index in 9..<query.count {
            guard (0x30...0x39).contains(query[index]) else { return nil }
            value = value * 10 + UInt64(query[index] - 0x30)
        }
        return VolumeID(exactly: value)
    }

    private func lookupReply(_ parameters: Parameters) -> Reply {
        let asked = parameters["fileId"].isEmpty ? parameters["volumeId"] : parameters["fileId"]
        let text = LocationLookup.volumePart(asked)
        let (status, retryAfter, write) = LocationLookup(core).response(
            text, collection: parameters["collection"])
        var reply = Reply.json(status, pretty: parameters.isPretty, write)
        reply.retryAfter = retryAfter
        if status == 200 {
            let keys =
                parameters["read"] == "yes" ? core.policy.readTokens : core.policy.writeTokens
            reply.token = keys.sign(parameters["fileId"])
        }
        return reply
    }

    /// Parses a decimal volume id, truncating it to 32 bits.
    static func volumeID(_ text: String) -> VolumeID? {
        guard !text.isEmpty, text.utf8.allSatisfy({ $0 >= 0x30 && $0 <= 0x39 }) else { return nil }
        return UInt64(text).map { VolumeID(truncatingIfNeeded: $0) }
    }

    /// Serves `/{fid}` by redirecting to a random server that has the volume.
    func redirect(_ request: HTTPRequest, _ exchange: Exchange) {
        let path = request.path
        let text = MasterHandler.redirectVolume(path)
        guard let volume = MasterHandler.volumeID(text) else {
            return Reply.error(404, "volume id \(text) not found: unknown volume id \(text)")
                .send(request, exchange)
        }
        // Anyone may ask, so the answer must not confirm a guess at a bucket's name.
        let collection = request.query["collection"] ?? ""
        let isPublic = PublicText.withoutBuckets(collection) == collection
        switch core.lookUp(volume, collection: isPublic ? collection : "") {
        case .found(let places):
            let place = places[Int.random(in: places.indices)]
            guard let server = PublicURL(server: place.publicURL) ?? PublicURL(server: place.url)
            else {
                return Reply.error(
                    500, "\"\(place.publicURL)\" is not a valid volume server address"
                )
                .send(request, exchange)
            }
            let target = server.url(path: path, query: request.rawQuery)
            var reply = Reply(status: 308, location: target)
            reply.allowsAnyOrigin = request.hasHeader("origin")
            if request.method == .get || request.method == .head {
                reply.contentType = Reply.html
                reply.body = ByteBuffer(
                    string: "<a href=\"\(HTML.escape(target))\">Permanent Redirect</a>.\n\n")
            }
            reply.send(request, exchange)
        case .missing:
            Reply.error(404, "volume id \(text) not found: volume id \(text) not found")
                .send(request, exchange)
        case .unavailable(let message):
            var reply = Reply.error(503, message)
            reply.retryAfter = MasterHandler.unavailableRetry
            reply.send(request, exchange)
        case .warmingUp(let seconds):
            var reply = Reply.error(503, "service \(LegacyError.warmingUp), please retry")
            reply.retryAfter = seconds
            reply.send(request, exchange)
        }
    }

    /// Returns whether a request can be served without a leader.
    ///
    /// That is true for the status pages and the report, which say why there is none, and for
    /// lookups of volumes whose locations are cached.
    func canServeWithoutLeader(_ route: Route, _ request: HTTPRequest) -> Bool {
        let text: String
        switch route {
        case .page, .volumePage, .filePage, .clusterReport: return true
        case .file: text = MasterHandler.redirectVolume(request.path)
        case .lookup:
            let query = request.query
            text = LocationLookup.volumePart(query["fileId"] ?? query["volumeId"] ?? "")
        default: return false
        }
        guard !request.hasBody, let volume = MasterHandler.volumeID(text) else { return false }
        return core.shared.withLock { !$0.places(of: volume).isEmpty }
    }

    /// Returns the volume part of a path such as `/3,01637037d6.jpg` or `/3`.
    private static func redirectVolume(_ path: String) -> String {
        let segment = path.dropFirst()
        let bytes = Array(segment.utf8)
        if let comma = FileID.comma(in: bytes.span) {
            return String(decoding: bytes[..<comma.lowerBound], as: UTF8.self)
        }
        return String(segment.prefix { $0 != "." })
    }
}
