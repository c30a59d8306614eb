import Bytes
import FoundationEssentials
import HTTPClient
import Model
import Needles
import Platform
import Sockets

/// A write or delete request to another server, in the format that SeaweedFS and every release
/// understand.
struct ReplicaRequest: Sendable {
    /// The parts of the request that do not depend on the file's content.
    struct Envelope: Sendable {
        /// The query string; `type=replicate` tells the other server to change only its own
        /// replica.
        var query = "type=replicate"
        var headers: [(name: String, value: String)] = []
        /// The minimum timeout; a large body may raise it.
        var timeout = ReplicaUpload.timeout
    }

    let id: FileID
    /// The file to store; `nil` for a delete.
    private let file: ReplicaUpload?
    private var envelope = Envelope()

    /// Creates a request that replicates a change in compatibility mode.
    ///
    /// `version` orders the changes of a file; see ``ChangeVersions``. `appendedAt` is the original
    /// append time of a file with a TTL, in Unix nanoseconds.
    init(_ id: FileID, file: ReplicaUpload?, version: UInt64, appendedAt: UInt64? = nil) {
        self.id = id
        self.file = file
        envelope.headers = [(ChangeVersions.header.description, String(version))]
        if let appendedAt {
            envelope.headers.append((Mutation.appendedHeader.description, String(appendedAt)))
        }
    }

    /// Creates a request that forwards a client's change to a server that will replicate it.
    init(forwarding mutation: Mutation) {
        id = mutation.id
        file = ReplicaUpload(mutation)
        let hops = Array(repeating: Forwarding.hopParameter, count: mutation.hops + 1)
        let conditions = mutation.conditions
        let headers = [
            ("If-Match", conditions?.ifMatch), ("If-None-Match", conditions?.ifNoneMatch),
            ("If-Unmodified-Since", conditions?.ifUnmodifiedSince),
            (Mutation.repeatedHeader.description, mutation.isRepeated ? "true" : nil),
            (Mutation.replacesDamageHeader.description, mutation.replacesDamage ? "true" : nil),
            (Mutation.keepsChunksHeader.description, mutation.keepsChunks ? "true" : nil),
        ]
        envelope = Envelope(
            query: hops.joined(separator: "&"),
            headers: headers.compactMap { name, value in value.map { (name, $0) } },
            timeout: Forwarding.timeout)
    }

    func request(to address: String, _ token: String?, _ pool: WorkerPool, on loop: Loop)
        -> ClientRequest
    {
        var envelope = envelope
        if let token { envelope.headers.append(("Authorization", "Bearer \(token)")) }
        if let file { return file.request(to: address, envelope, pool: pool, on: loop) }
        let head = ClientRequest.head(
            "DELETE", "/\(id)?\(envelope.query)", to: address,
            headers: envelope.headers + [("Content-Length", "0")])
        var request = ClientRequest(address: address, head: head)
        request.timeout = envelope.timeout
        return request
    }

    /// Returns the error in a response, or `nil` if the replica applied the change.
    func problem(_ response: ClientResponse) -> String? {
        if let file { return file.problem(response) }
        return [200, 202, 204, 404].contains(response.status) ? nil : ReplicaUpload.reason(response)
    }
}

/// Parses the response to a delete.
enum DeleteMessage {
    /// Returns the deleted size, or 0 if the response has none.
    static func size(_ response: ClientResponse) -> UInt64 {
        struct Deleted: Decodable { var size: UInt64? }
        let data = Data(response.body.readableBytesView.prefix(4096))
        return (try? JSONDecoder().decode(Deleted.self, from: data))?.size ?? 0
    }
}
