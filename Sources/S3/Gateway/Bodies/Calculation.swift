/// Keeps long digests off the event loops.
enum Calculation {
    /// The most bytes that an event loop digests at once, which takes MD5 under half a millisecond.
    private static let shortBytes = 256 << 10

    static func run(over bytes: Int, _ work: () -> Void) async {
        guard bytes > shortBytes else { return work() }
        await withTaskExecutorPreference(globalConcurrentExecutor) { await runHere(work) }
    }

    /// A task moves to its preferred executor only when it enters such a function.
    @concurrent private static func runHere(_ work: () -> Void) async { work() }
}
