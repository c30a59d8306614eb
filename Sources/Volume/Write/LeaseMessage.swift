import HTTPClient
import HTTPServer
import Model
import ReplicaControl

/// The HTTP format in which a member asks another for a lease.
///
/// The request is a ``MemberMessage`` without a version.
enum LeaseMessage {
    /// The request header with the address of the asking server.
    private static let holderHeader: StaticString = "x-lease-holder"
    /// The response header with the answer.
    private static let answerHeader: StaticString = "x-lease-confirmed"
    /// The response header with the ``LeaseGrant/term``, which release 0.7 does not send.
    private static let termHeader: StaticString = "x-lease-term"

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

    static func respond(_ exchange: Exchange, with grant: LeaseGrant?) {
        exchange.respond(200, body: .empty) { headers in
            headers.add(answerHeader, "\(grant != nil)")
            if let grant { headers.add(termHeader, grant.term) }
        }
    }

    /// Returns the confirmation in a response, which no refusal or failure has.
    static func grant(in response: ClientResponse) -> LeaseGrant? {
        guard response.head.header(answerHeader) == "true" else { return nil }
        return LeaseGrant(term: response.head.withHeader(termHeader, MemberMessage.number) ?? 0)
    }
}
