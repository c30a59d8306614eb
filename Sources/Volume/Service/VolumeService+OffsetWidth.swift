import Locks
import Needles
import ReplicaControl

extension VolumeService {
    /// How long requests rely on the answer that the cluster has no SeaweedFS server.
    private static let offsetWidthPause = Duration.seconds(10)

    /// Asks the cluster whether its SeaweedFS build uses 4- or 5-byte offsets in `.idx` files.
    ///
    /// Index files written for SeaweedFS must use the same width. Takes a few seconds at most, and
    /// does nothing if the width is already known.
    public func learnOffsetWidth() async {
        guard !store.knowsOffsetWidth, let master else { return }
        if let width = await master.firstVersion({ OffsetWidth(version: $0) }) { store.tell(width) }
        offsetWidthAskedAt.withLock { $0 = .now }
    }

    /// Calls ``learnOffsetWidth()`` for a request, unless a recent answer is good enough.
    ///
    /// A cluster without SeaweedFS never has a width. Each question lists the cluster and calls its
    /// servers, and a backup sends a request for every volume. A caller that runs SeaweedFS may
    /// have just joined, and cannot read another width, so the cluster is always asked for it.
    package func learnOffsetWidth(forSeaweedFS isSeaweedFS: Bool) async {
        let isRecent = offsetWidthAskedAt.withLock { $0 }.map { .now - $0 < Self.offsetWidthPause }
        if isSeaweedFS || isRecent != true { await learnOffsetWidth() }
    }

    /// Calls ``learnOffsetWidth()`` with backoff until the offset width is known.
    ///
    /// The width is needed to write `.idx` files at shutdown, but the SeaweedFS servers that know
    /// it may be gone by then.
    public func awaitOffsetWidth() async {
        var pause = Duration.seconds(10)
        while !store.knowsOffsetWidth, (try? await Task.sleep(for: pause)) != nil {
            await learnOffsetWidth()
            pause = min(pause * 2, .seconds(3600))
        }
    }
}
