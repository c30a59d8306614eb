import Bytes
import ClusterClient
import HTTPClient
import Model
import Sockets

/// Serializes the benchmark's HTTP requests.
enum Requests {
    static func get(_ target: String, _ endpoint: PeerAddress, token: String? = nil) -> ByteBuffer {
        ByteBuffer(string: "GET \(target) HTTP/1.1\r\n\(headers(endpoint, token))\r\n\r\n")
    }

    static func delete(_ target: String, _ endpoint: PeerAddress, token: String? = nil)
        -> ByteBuffer
    {
        ByteBuffer(string: "DELETE \(target) HTTP/1.1\r\n\(headers(endpoint, token))\r\n\r\n")
    }

    /// Returns the common headers; `token` is the `Authorization` value issued by the master.
    private static func headers(_ endpoint: PeerAddress, _ token: String?) -> String {
        guard let token else { return "Host: \(endpoint.http)" }
        return "Host: \(endpoint.http)\r\nAuthorization: \(token)"
    }

    /// Returns a `multipart/form-data` upload of the file's generated content.
    static func upload(
        _ file: FileID, to endpoint: PeerAddress, _ plan: BenchmarkPlan, token: String? = nil
    ) -> ByteBuffer {
        let before = """
            --weedbenchmark\r
            Content-Disposition: form-data; name="file"\r
            Content-Type: application/octet-stream\r
            \r

            """
        let after = "\r\n--weedbenchmark--\r\n"
        let length = before.utf8.count + plan.size + after.utf8.count
        let head = """
            POST /\(file)\(plan.forcesSync ? "?fsync=true" : "") HTTP/1.1\r
            \(headers(endpoint, token))\r
            Content-Type: multipart/form-data; boundary=weedbenchmark\r
            Content-Length: \(length)\r
            \r

            """
        var buffer = ByteBuffer()
        buffer.reserveCapacity(minimumWritableBytes: head.utf8.count + length)
        buffer.writeString(head)
        buffer.writeString(before)
        Payload.append(plan.size, of: file, seed: plan.seed, to: &buffer)
        buffer.writeString(after)
        return buffer
    }
}

/// Parses and validates the servers' responses.
enum Responses {
    /// Throws unless the response has one of the given statuses.
    static func expect(
        _ statuses: [Int], _ response: ClientResponse, _ what: String
    ) throws(BenchmarkError) {
        guard !statuses.contains(response.status) else { return }
        if response.body.readableBytesView.elementsEqual(PlaintextRefusal.body.utf8) {
            throw .badResponse("\(what): this port requires TLS: \(ClusterClient.tlsRemedy)")
        }
        throw .badResponse("\(what): status \(response.status) \(excerpt(response.body))")
    }

    /// Returns the file id and volume server from an assign response.
    static func assigned(
        _ response: ClientResponse
    ) throws(BenchmarkError) -> (FileID, PeerAddress) {
        try expect([200], response, "assign")
        guard let fid = field("fid", response.body), let url = field("url", response.body),
            let endpoint = PeerAddress(url)
        else { throw .badResponse("assign: no fid and url in \(excerpt(response.body))") }
        do {
            return (try FileID(fid), endpoint)
        } catch {
            throw .badResponse("assign: \(error.description)")
        }
    }

    /// Returns the first volume server in a lookup response.
    static func location(
        _ response: ClientResponse, _ volume: VolumeID
    ) throws(BenchmarkError) -> PeerAddress {
        try expect([200], response, "lookup of volume \(volume)")
        guard let url = field("url", response.body), let endpoint = PeerAddress(url) else {
            throw .badResponse("lookup of volume \(volume): no url in \(excerpt(response.body))")
        }
        return endpoint
    }

    /// Returns the first JSON string field with this name, at any depth.
    ///
    /// Escapes are not handled, because assign and lookup responses contain none.
    static func field(_ name: String, _ body: ByteBuffer) -> String? {
        let bytes = body.readableBytesUInt8Span
        let key = Array("\"\(name)\":".utf8)
        guard bytes.count > key.count else { return nil }
        for i in 0..<bytes.count - key.count where bytes[i] == key[0] {
            guard (1..<key.count).allSatisfy({ bytes[i + $0] == key[$0] }) else { continue }
            var start = i + key.count
            while start < bytes.count, bytes[start] == 0x20 { start += 1 }
            guard start < bytes.count, bytes[start] == 0x22 else { return nil }
            guard let end = (start + 1..<bytes.count).first(where: { bytes[$0] == 0x22 }) else {
                return nil
            }
            return body.getString(
                at: body.readerIndex + start + 1, length: end - start - 1)
        }
        return nil
    }

    private static func excerpt(_ body: ByteBuffer) -> String {
        String(String(buffer: body).prefix(200).map { $0.isNewline ? " " : $0 })
    }
}

/// The failure of a benchmark request.
enum BenchmarkError: Error, CustomStringConvertible {
    /// No response was received.
    case request(ClientError)
    /// The response had an unexpected status or content.
    case badResponse(String)

    var description: String {
        switch self {
        case .request(.connect(let address, let reason)): "cannot connect: \(address): \(reason)"
        case .request(let error): error.description
        case .badResponse(let what): what
        }
    }
}
