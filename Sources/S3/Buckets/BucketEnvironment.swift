package import BucketMessages

/// The network and the clocks of a gateway; the simulator supplies its own.
package protocol BucketEnvironment: Sendable {
    /// Asks the leader once; any failure to reach it is ``BucketError/Kind/unavailable``.
    func ask(_ request: LeaderRequest) async throws(BucketError) -> LeaderReply
    /// Sends a request to a volume server, at most once unless it is repeatable.
    ///
    /// A request that may have arrived, but got no response, fails as ``BucketError/Kind/unknown``.
    /// `silenceTimeout` applies instead of `timeout` while the server answers no ping.
    func send(
        _ request: HostRequest, to server: String, timeout: Duration, silenceTimeout: Duration?
    )
        async throws(BucketError) -> HostReply
    /// Returns the reply to a read, if the server runs in this process and needs no wait for it.
    func answerAtOnce(_ request: HostRequest, from server: String) -> HostReply?
    func sleep(_ duration: Duration) async throws(BucketError)
    /// Starts work for which the caller does not wait.
    func spawn(_ work: @escaping @Sendable @concurrent () async -> Void)
    /// Runs a calculation over so many bytes, on another thread if it would hold up other requests.
    func compute(over bytes: Int, _ work: () -> Void) async
    /// Monotonic time, which goes on while the machine is suspended.
    var now: Duration { get }
    /// Unix milliseconds, which may be wrong; see ``RecordClock``.
    var wallClock: UInt64 { get }
    func random() -> UInt64
}

/// The sizes and times of a gateway.
package struct BucketSettings: Sendable {
    /// How long a sweep waits before it deletes what seems unused.
    package var sweepWait = Duration.seconds(12 * 3600)
    /// The base-2 logarithm of a chunk's size, which is the memory that one transfer needs.
    package var chunkBits: UInt8 = 21
    /// The least size of every part but the last.
    package var leastPart: UInt64 = 5 << 20
    /// The most files that a sweep has in memory; it reads the names once for each such batch.
    package var censusFiles = 1 << 23
    /// The most chunks of large requests that a gateway has at stake in a bucket without a note.
    package var unnotedChunks = 16

    package init() {}

    package var chunkSize: UInt64 { 1 << UInt64(chunkBits) }

    /// How long after its start a request may install a record.
    ///
    /// A sweep's wait must outlast a part, and then a completion that has read it.
    var installLimit: Duration { sweepWait / 3 }
}

/// Paces the attempts at one step of a request, and ends them.
struct Retries {
    /// The limit that outlasts an election, or the exclusion of a replica.
    static let usualLimit = Duration.seconds(20)

    private let environment: any BucketEnvironment
    private let deadline: Duration
    private var milliseconds: UInt64 = 4

    init(_ environment: any BucketEnvironment, within limit: Duration = usualLimit) {
        self.environment = environment
        deadline = environment.now + limit
    }

    /// Waits for the next attempt, or throws `error` if the time is over.
    mutating func pause(after error: BucketError) async throws(BucketError) {
        guard environment.now < deadline else { throw error }
        try await environment.sleep(.milliseconds(1 + environment.random() % milliseconds))
        milliseconds = min(2 * milliseconds, 1000)
    }
}

extension BucketEnvironment {
    /// Asks until a leader is ready to answer.
    func askPatiently(_ request: LeaderRequest, within limit: Duration = Retries.usualLimit)
        async throws(BucketError) -> LeaderReply
    {
        var retries = Retries(self, within: limit)
        while true {
            do {
                return try await ask(request)
            } catch {
                guard error.kind == .unavailable else { throw error }
                try await retries.pause(after: error)
            }
        }
    }
}
