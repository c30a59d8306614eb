import Access
import Bytes
import HTTPServer
import Sockets
import Volume

/// Sends a ``StatusDocument``, writing each piece off the event loop; confined to that loop.
private final class StatusStream: BodySource {
    private(set) var document: StatusDocument
    /// A piece that was written before the response began.
    var first: ByteBuffer?
    private let isAdmitted: Bool
    private let loop: Loop

    init(_ document: StatusDocument, isAdmitted: Bool, on loop: Loop) {
        self.document = document
        self.isAdmitted = isAdmitted
        self.loop = loop
    }

    /// Produces the next piece of the document on another thread, and calls `then` on the loop.
    func writePiece(_ then: @escaping (ByteBuffer) -> Void) {
        let finish = loop.returning { (result: (rest: StatusDocument, piece: [UInt8])) in
            self.document = result.rest
            then(ByteBuffer(bytes: result.piece))
        }
        Task.detached { [document, isAdmitted] in
            var rest = document
            let piece = rest.nextPiece()
            finish((rest, isAdmitted ? piece : PublicText.json(piece)))
        }
    }

    func next(_ then: @escaping (Result<ByteBuffer?, any Error>) -> Void) {
        if let piece = first.take() { return then(.success(piece)) }
        guard !document.isComplete else { return then(.success(nil)) }
        writePiece { then(.success($0)) }
    }

    func finished() { first = nil }
}

extension VolumeAdminRoutes {
    /// Responds to `/status`; only a response of a single piece has a `Content-Length`.
    func status(_ request: HTTPRequest, _ exchange: Exchange) {
        let stream = StatusStream(
            StatusDocument(service, pretty: request.wantsPretty),
            isAdmitted: service.configuration.access.admitsReader(request, exchange),
            on: exchange.loop
        )
        stream.writePiece { [self] piece in
            guard !stream.document.isComplete else {
                return service.respond(
                    exchange, to: request, 200, type: "application/json", body: piece
                ) {
                    $0.add("X-Content-Type-Options", "nosniff")
                }
            }
            stream.first = piece
            exchange.respond(200, body: .stream(length: nil, source: stream)) { headers in
                headers.add("Content-Type", "application/json")
                service.addCommonHeaders(&headers, for: request)
                headers.add("X-Content-Type-Options", "nosniff")
            }
        }
    }
}
