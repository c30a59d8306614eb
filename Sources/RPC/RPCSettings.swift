/// The bounds of calls, and what keeps peers written in Go from being cut off.
public enum RPCSettings {
    /// Bytes of the largest message, either way; the Go original takes as much.
    public static let messageBytes = 1 << 30
    /// Bytes of the largest report a master needs to take: three times what 131,072 volumes with
    /// usual names have.
    public static let heartbeatBytes = 32 << 20
    /// Bytes of the largest request that is no report and no file.
    public static let requestBytes = 8 << 20
    /// Bytes of the largest request that brings a file.
    public static let fileBytes = 128 << 20
    /// Bytes of memory that the lists of one decoded request may take.
    static let decodedBytes = 128 << 20
    /// How long the rest of a message that has begun may take.
    static let messageSeconds: Int64 = 60
    /// Bytes of a method's path that errors show.
    static let pathBytes = 100
    /// How long a peer may take to answer a ping; it is pinged after two to three times as much silence.
    ///
    /// Go servers close connections that are pinged more often than every 20 s.
    static let keepaliveTimeout = Duration.seconds(20)
    /// A connection without calls is closed after this time, and opened anew when needed.
    static let idleTime = Duration.seconds(300)
    /// How long connecting may take.
    static let connectTime = Duration.seconds(5)

    /// Bytes of the largest message to a method, of a server that takes at most `longest`.
    static func requestLimit(_ path: String, longest: Int) -> Int {
        if path.hasSuffix("/WriteNeedleBlob") { return fileBytes }
        return path.hasSuffix("/SendHeartbeat") ? longest : min(longest, requestBytes)
    }
}
