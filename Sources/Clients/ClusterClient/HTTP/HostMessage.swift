package import Access
package import BucketMessages
import Bytes
package import HTTPClient

extension ClientRequest {
    /// Creates the message that takes a request for a bucket to one volume server.
    package init(_ request: HostRequest, to server: String, signedWith keys: TokenKeys) {
        let fields = request.encoded
        let payload = request.payload
        var headers = [
            (name: "Content-Length", value: "\(fields.readableBytes + payload.readableBytes)")
        ]
        if let token = keys.sign(HostRequest.tokenSubject, for: .server) {
            headers.append(("Authorization", "Bearer \(token)"))
        }
        if request.anticipates { headers.append(("\(HostRequest.anticipationHeader)", "1")) }
        var head = ClientRequest.head("POST", HostRequest.path, to: server, headers: headers)
        head.writeImmutableBuffer(fields)
        self.init(
            address: server, head: head,
            body: payload.readableBytes > 0 ? .bytes(payload, tail: ByteBuffer()) : .none)
        identity = server
        isSentOnce = !request.operation.isRepeatable
    }
}
