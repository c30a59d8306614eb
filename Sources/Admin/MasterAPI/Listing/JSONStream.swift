import Bytes
import Master
import ReplicaControl

/// Writes the JSON of a listing, and sends it in pieces; used by one task.
final class JSONStream {
    /// The writer, which holds the part of the document that has not been sent.
    var json: JSONWriter
    let listing: Listing
    private let pieceBytes: Int
    private let send: (ByteBuffer) async throws -> Void

    init(_ listing: Listing, pretty: Bool, send: @escaping (ByteBuffer) async throws -> Void) {
        json = JSONWriter(pretty: pretty)
        pieceBytes = listing.limits.pieceBytes
        self.listing = listing
        self.send = send
    }

    /// Writes an object, as the value of the field `name` if there is one.
    func object(_ name: String? = nil, _ body: () async throws -> Void) async throws {
        if let name { json.key(name) }
        json.begin(.object)
        try await body()
        json.end(.object)
    }

    /// Writes a field with an array of `elements`, or with `null` for none, as SeaweedFS does.
    func list<Element>(
        _ name: String, _ elements: [Element], _ write: (Element) async throws -> Void
    ) async throws {
        json.key(name)
        if elements.isEmpty { return json.null() }
        json.begin(.array)
        for element in elements {
            try await write(element)
            try await sendIfFull()
        }
        json.end(.array)
    }

    /// Sends the output so far if it fills a piece, waiting for the reader if necessary.
    func sendIfFull() async throws {
        guard json.bytes.count >= pieceBytes else { return }
        try await listing.send { try await send(takeOutput()) }
    }

    func takeOutput() -> ByteBuffer {
        var buffer = ByteBuffer(capacity: json.bytes.count)
        buffer.writeBytes(json.bytes)
        json.discardBytes()
        return buffer
    }
}
