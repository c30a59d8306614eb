import Bytes

extension RaftPreface {
    /// The ALPN name by which a TLS client asks the master's HTTP port for Raft.
    public static let applicationProtocol = "weed-raft"

    /// The frame sent to a client whose connection does not meet Raft's TLS requirements.
    public static var tlsRefusal: [UInt8] {
        let reason = "Raft requires mutual TLS: set grpc.ca and a certificate in security.toml"
        var bytes = ByteBuffer()
        Frame(kind: .goodbye, payload: Goodbye(reason: reason).encoded).write(to: &bytes)
        return Array(bytes.readableBytesView)
    }
}
