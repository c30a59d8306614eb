/// The resource limits of image processing.
///
/// The limits that worker processes enforce are static constants.
struct ImageLimits: Sendable {
    static let sourcePixels = 100_000_000
    /// The maximum size of a resized image; rotation on upload is exempt.
    static let resultPixels = 16_000_000
    static let sourceBytes = 256 << 20
    static let resultBytes = 64 << 20
    /// The limit on a worker's writable memory, including its copy of the source image.
    static let workerBytes = 768 << 20

    /// The number of tasks after which a worker is replaced, to contain leaks in decoders.
    var tasksPerWorker = 1000
    /// How long a worker may take to start, to accept bytes, or to make an image.
    var workerTimeout = Duration.seconds(10)
    /// How long reading a source may take.
    var sourceTimeout = Duration.seconds(30)
    /// The maximum number of one caller's tasks that wait for a worker.
    var queuedTasks = 128
    /// The same for all callers of one group.
    var queuedTasksOfGroup = 512
    /// How long a task may wait for a worker.
    var queueTimeout = Duration.seconds(15)
    /// The maximum number of requests of one group that share one task.
    var mergedRequests = 1024
    var cacheBytes = 64 << 20
    /// How long cached information that may become outdated is kept.
    ///
    /// This applies to failures, such as a missing libvips, and to images made from files that are
    /// stored in chunks.
    var shortLifetime = Duration.seconds(60)
    /// The memory limit for large result images, whether cached or in use.
    ///
    /// No new task starts while the limit is reached.
    var liveResultBytes = 192 << 20
}
