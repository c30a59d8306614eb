import Access
import Bytes
import FoundationEssentials
import HTTPClient
import HTTPServer
import Metrics
import Model
import ReplicaControl
import Sockets

/// The JSON body of a volume server's response to an upload or delete.
private struct VolumeServerReply: Decodable {
    var name: String?
    var size: UInt64?
    var eTag: String?
    var error: String?
    var ignoredFields, ignoredFiles: [String]?

    init(_ response: ClientResponse) {
        let body = Data(response.body.readableBytesView)
        self = (try? JSONDecoder().decode(VolumeServerReply.self, from: body)) ?? .init()
    }

    private init() {}
}

extension MasterHandler {
    /// The number of bytes that a multipart form may add to the file.
    static let envelopeBytes: UInt64 = 1 << 20
    /// The master's HTTP limits.
    ///
    /// An oversized body is read and discarded, so that a client still sending it gets the error.
    static var limits: Limits {
        var limits = Limits()
        limits.drainBytes = 512 << 20
        return limits
    }
    /// How long an upload to a volume server may make no progress.
    private static let submitTimeout = Duration.seconds(60)
    /// The maximum number of files that one request deletes.
    static let deleteLimit = 1000

    /// `/submit`: assigns a file id and forwards the body to its volume server.
    func submit(_ request: HTTPRequest, _ exchange: Exchange) {
        guard request.method == .post else {
            return Reply.error(405, "Only submit via POST!").send(request, exchange)
        }
        let parameters = Parameters(query: request.query)
        if let refusal = parameters.encodingError { return refusal.send(request, exchange) }
        let pretty = parameters.isPretty
        let assignRequest: AssignRequest
        do throws(ParameterError) {
            let count = parameters["count"]
            guard count.isEmpty || UInt64(count) != nil else {
                throw ParameterError(
                    description: "strconv.ParseUint: parsing \"\(count)\": invalid syntax")
            }
            assignRequest = try parameters.assignRequest()
        } catch {
            return Reply.error(400, error.description, pretty: pretty).send(request, exchange)
        }
        if (request.contentLength ?? 0) > submitLimit {
            return tooLarge(pretty).send(request, exchange)
        }
        if let assigned = core.assignNow(assignRequest) {
            return upload(assigned, parameters, request, exchange)
        }
        Task {
            do throws(AssignRefusal) {
                let assigned = try await core.assign(assignRequest)
                exchange.loop.execute { upload(assigned, parameters, request, exchange) }
            } catch {
                if case .notLeader = error {
                    return exchange.loop.execute { self.forward(.submit, request, exchange) }
                }
                var reply = Reply.refusal(error, pretty: pretty)
                if case .noFreeSlots = error { reply.status = 500 }
                reply.sendLater(request, exchange)
            }
        }
    }

    /// The maximum size of a submitted body; volume servers have limits of their own.
    private var submitLimit: UInt64 {
        core.configuration.fileSizeLimit.map { $0 + MasterHandler.envelopeBytes } ?? 1 << 50
    }

    private func tooLarge(_ pretty: Bool) -> Reply {
        let limit = core.configuration.fileSizeLimit ?? submitLimit
        return .error(400, "file over the limited \(limit) bytes", pretty: pretty)
    }

    private func upload(
        _ assigned: Assigned, _ parameters: Parameters, _ request: HTTPRequest, _ exchange: Exchange
    ) {
        let fid = assigned.fid.description
        let type = request.header("content-type") ?? ""
        let isRaw = !type.isMultipart
        // SeaweedFS accepts a body without a type only in a PUT.
        let method = type.isEmpty && request.hasBody ? "PUT" : "POST"
        let isChunked = request.contentLength == nil && request.isChunked
        let head = ClientRequest.head(
            method, "/\(fid)" + MasterHandler.uploadQuery(parameters), to: assigned.target.url,
            headers: MasterHandler.uploadHeaders(request, isRaw: isRaw, isChunked: isChunked)
                + authorization(assigned.fid))
        let pretty = parameters.isPretty
        var message = ClientRequest(
            address: assigned.target.url, head: head, body: .pushed(isChunked: isChunked))
        message.timeout = MasterHandler.submitTimeout
        let proxy = ProxyRequest(exchange, bodyLimit: submitLimit)
        proxy.send(message, over: clients.volumes) { head in
            proxy.collect(head) { response in
                if response.status >= 400 { EventCounter.uploadErrors.add(String(response.status)) }
                MasterHandler.submitted(
                    response, fid: fid, publicURL: assigned.target.publicURL, isRaw: isRaw,
                    pretty: pretty
                ).send(request, exchange)
            }
        } onFailure: { failure in
            switch failure {
            case .upstream(let error):
                EventCounter.uploadErrors.add("0")
                var reply = Reply.error(500, error.volumeServerMessage, pretty: pretty)
                if error.isOverload || error.isBeforeSending {
                    reply.status = 503
                    reply.retryAfter = 1
                }
                reply.send(request, exchange)
            case .clientBody(.tooLarge):
                self.tooLarge(pretty).send(request, exchange)
            case .clientBody(let error):
                guard error.canRespond else { return }
                Reply.error(400, error.description, pretty: pretty).send(request, exchange)
            }
        }
    }

    /// Returns the header with a file's write token, or no header if there is no signing key.
    private func authorization(_ fid: FileID) -> [(name: String, value: String)] {
        core.policy.writeTokens.sign(fid.description).map { [("Authorization", "Bearer \($0)")] }
            ?? []
    }

    /// Returns the query for the volume server; its values are parsed first, so they need no escaping.
    private static func uploadQuery(_ parameters: Parameters) -> String {
        var items: [String] = []
        if let seconds = UInt64(parameters["ts"]) { items.append("ts=\(seconds)") }
        if let ttl = try? TimeToLive(parsing: parameters["ttl"]), !ttl.isNone {
            items.append("ttl=\(ttl)")
        }
        return items.isEmpty ? "" : "?" + items.joined(separator: "&")
    }

    /// Headers that describe the body, as the client sent them.
    private static func uploadHeaders(
        _ request: HTTPRequest, isRaw: Bool, isChunked: Bool
    ) -> [(name: String, value: String)] {
        var headers: [(name: String, value: String)] = []
        var isNamed = false
        for (name, value) in request.headers {
            let lower = name.lowercased()
            switch lower {
            case "content-type", "content-encoding", "content-md5", "content-range":
                headers.append((name, value))
            case "content-disposition":
                headers.append((name, value))
                isNamed = true
            default:
                if lower.hasPrefix("seaweed-") { headers.append((name, value)) }
            }
        }
        if isRaw, !isNamed {
            headers.append(("Content-Disposition", "inline; filename=\"submit\""))
        }
        headers.append(
            isChunked
                ? ("Transfer-Encoding", "chunked")
                : ("Content-Length", "\(request.contentLength ?? 0)"))
        return headers
    }

    private static func submitted(
        _ response: ClientResponse, fid: String, publicURL: String, isRaw: Bool, pretty: Bool
    ) -> Reply {
        let upload = VolumeServerReply(response)
        guard (200..<300).contains(response.status) else {
            let text = upload.error ?? "the volume server returned \(response.failure)"
            if response.status == 503 { return Refusal(503, text).reply(pretty: pretty) }
            return .error((400..<500).contains(response.status) ? 400 : 500, text, pretty: pretty)
        }
        return .json(201, pretty: pretty) {
            $0.object {
                if let etag = upload.eTag, !etag.isEmpty { $0.field("eTag", etag) }
                $0.field("fid", fid)
                $0.field("fileName", upload.name ?? (isRaw ? "submit" : ""))
                $0.field("fileUrl", "\(publicURL)/\(fid)")
                $0.field("size", upload.size ?? 0)
                $0.field("ignoredFields", unlessEmpty: upload.ignoredFields ?? [])
                $0.field("ignoredFiles", unlessEmpty: upload.ignoredFiles ?? [])
            }
        }
    }

    // MARK: Delete

    /// `/delete`: deletes the given files sequentially on their volume servers.
    func deleteFiles(_ parameters: Parameters) async -> Reply {
        let fids = parameters.all("fid")
        guard !fids.isEmpty, fids.count <= MasterHandler.deleteLimit else {
            return .error(
                400, "expected 1 to \(MasterHandler.deleteLimit) fid parameters, got \(fids.count)")
        }
        var results: [(fid: String, size: UInt64, error: String?)] = []
        for fid in fids {
            do {
                let size = try await delete(fid)
                results.append((fid, size, nil))
            } catch {
                results.append((fid, 0, "\(error)"))
            }
        }
        return .json(202, pretty: parameters.isPretty) {
            $0.object {
                $0.key("Errors")
                $0.null()
                $0.array("Results") {
                    for result in results {
                        $0.object {
                            $0.field("fid", result.fid)
                            $0.field("size", result.size)
                            if let error = result.error { $0.field("error", error) }
                        }
                    }
                }
            }
        }
    }

    private func delete(_ text: String) async throws -> UInt64 {
        let fid = try FileID(text)
        let addresses = try core.locations(of: fid.volume)
        guard let address = addresses.first else {
            throw PeerError(.notFound, "volume id \(fid.volume) not found")
        }
        let headers = authorization(fid) + [(name: "Content-Length", value: "0")]
        let response: ClientResponse
        do throws(ClientError) {
            response = try await clients.volumes.send {
                ClientRequest(
                    address: address,
                    head: ClientRequest.head("DELETE", "/\(fid)", to: address, headers: headers))
            }
        } catch {
            throw PeerError(.unreachable, error.volumeServerMessage)
        }
        let outcome = VolumeServerReply(response)
        if let error = outcome.error { throw PeerError(.failed, error) }
        guard (200..<300).contains(response.status) || response.status == 404 else {
            throw PeerError(.failed, "volume server \(address) returned \(response.failure)")
        }
        return outcome.size ?? 0
    }
}

extension ClientResponse {
    /// The status, and the reason of a refusal that has no body, such as that of a white list.
    fileprivate var failure: String {
        "status \(status)" + (head.header(AccessControl.refusalHeader).map { ": \($0)" } ?? "")
    }
}

extension String {
    /// Whether this content type is treated as a multipart upload.
    fileprivate var isMultipart: Bool {
        utf8.count < 1024 && lowercased().hasPrefix("multipart/form-data")
    }
}

extension ClientError {
    /// The error message for a failed request to a volume server.
    var volumeServerMessage: String {
        switch self {
        case .address(let address): "volume server \(address) cannot be reached: not host:port"
        case .timedOut(let address, _): "request to volume server \(address) timed out"
        default: "volume server \(self)"
        }
    }
}
