/// The size limits and timeouts of gRPC calls.
public enum RPCSettings {
    /// The maximum size of a message in either direction, as in SeaweedFS.
    public static let messageBytes = 1 << 30
    /// The maximum size of a heartbeat: three times a typical list of 131,072 volumes.
    public static let heartbeatBytes = 32 << 20
    /// The maximum size of a request that carries neither a heartbeat nor a file.
    public static let requestBytes = 8 << 20
    /// The maximum size of a request that carries a file.
    public static let fileBytes = 128 << 20
    /// The maximum memory for the repeated fields of one decoded message.
    static let decodedBytes = 128 << 20
    /// The timeout for receiving the rest of an incomplete message.
    static let messageSeconds: Int64 = 60
    /// The maximum length of a method path in an error message.
    static let pathBytes = 100
    /// How long to wait for the response to a keepalive ping.
    ///
    /// A ping is sent once a connection has been silent for two to three times this duration.
    /// SeaweedFS closes connections that are pinged more often than every 20 s.
    static let keepaliveTimeout = Duration.seconds(20)
    /// A connection without calls is closed after this time, and opened anew when needed.
    static let idleTime = Duration.seconds(300)
    /// How long a peer that is suspected to be gone has to answer a ping.
    static let probeTime = Duration.seconds(3)
    /// Like ``probeTime``, for a peer whose name already has another address.
    static let movedProbeTime = Duration.seconds(1)
    /// How long connecting may take.
    static let connectTime = Duration.seconds(5)

    /// Returns the maximum request size of a method, given the server's configured limit `longest`.
    static func requestLimit(_ path: String, longest: Int) -> Int {
        if path.hasSuffix("/WriteNeedleBlob") { return fileBytes }
        return path.hasSuffix("/SendHeartbeat") ? longest : min(longest, requestBytes)
    }
}
