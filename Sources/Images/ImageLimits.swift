/// Bounds on what images can make a server do.
///
/// Those that workers enforce are constants.
struct ImageLimits: Sendable {
    static let sourcePixels = 100_000_000
    /// Of a resized image; one that is turned on upload keeps its size.
    static let resultPixels = 16_000_000
    static let sourceBytes = 256 << 20
    static let resultBytes = 64 << 20
    /// The writable memory of one worker, the source included.
    static let workerBytes = 768 << 20

    /// Tasks after which a worker is replaced, so that leaks in decoders do not add up.
    var tasksPerWorker = 1000
    /// How long a worker may take to start, to accept bytes, or to make an image.
    var workerTimeout = Duration.seconds(10)
    /// How long reading a source may take.
    var sourceTimeout = Duration.seconds(30)
    /// Tasks that may wait for a worker.
    var queuedTasks = 128
    /// How long a task may wait for a worker.
    var queueTimeout = Duration.seconds(15)
    /// Requests that may wait for one task.
    var mergedRequests = 1024
    var cacheBytes = 64 << 20
    /// How long failures, a missing library and results that may become stale are remembered.
    var shortLifetime = Duration.seconds(60)
    /// Bytes of large results, in the cache or being sent or stored, at which no task is started.
    var liveResultBytes = 192 << 20
}
