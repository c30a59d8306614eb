import Access
import BucketMessages
import Bytes
import ClusterClient
import HTTPClient
import HTTPServer
import Master

extension HostRequest {
    /// Sends the request to one of a bucket's servers, as a gateway would.
    func send(to server: String, _ core: MasterCore, _ client: HTTPClient, timeout: Duration)
        async throws -> HostReply
    {
        let keys = core.policy.gatewayTokens
        let response = try await client.send {
            var message = ClientRequest(self, to: server, signedWith: keys)
            message.timeout = timeout
            return message
        }
        guard response.status != 200 else { return try HostReply(body: response.body, for: self) }
        let text = String(decoding: response.body.readableBytesView.prefix(1024), as: UTF8.self)
        throw BucketError(.unavailable, response.head.header(AccessControl.refusalHeader) ?? text)
    }
}
