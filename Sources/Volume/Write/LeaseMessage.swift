import HTTPClient
import HTTPServer
import Model

/// The HTTP format in which a member asks another for a lease.
///
/// The request is a ``MemberMessage`` without a version.
enum LeaseMessage {
    /// The request header with the address of the asking server.
    private static let holderHeader: StaticString = "x-lease-holder"
    /// The response header with the answer.
    private static let answerHeader: StaticString = "x-lease-confirmed"

    static func request(_ id: FileID, for holder: String, to peer: String, token: String?)
        -> ClientRequest
    {
        var headers = [
            (name: "Content-Length", value: "0"), ("\(MemberMessage.epochHeader)", "0"),
            ("\(holderHeader)", holder),
        ]
        if let token { headers.append(("Authorization", "Bearer \(token)")) }
        return ClientRequest(
            address: peer,
            head: ClientRequest.head("POST", "/\(id)?type=replicate", to: peer, headers: headers))
    }

    /// Returns the asking server, if the request is for a lease.
    static func holder(of request: HTTPRequest) -> String? { request.header(holderHeader) }

    static func respond(_ exchange: Exchange, isConfirmed: Bool) {
        exchange.respond(200, body: .empty) { $0.add(answerHeader, "\(isConfirmed)") }
    }

    /// Returns whether a response confirms the replica, which no refusal or failure does.
    static func confirms(_ response: ClientResponse) -> Bool {
        response.head.header(answerHeader) == "true"
    }
}
