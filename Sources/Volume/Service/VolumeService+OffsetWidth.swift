import Needles
import ReplicaControl

extension VolumeService {
    /// Asks the cluster whether its SeaweedFS build uses 4- or 5-byte offsets in `.idx` files.
    ///
    /// Index files written for SeaweedFS must use the same width. Takes a few seconds at most, and
    /// does nothing if the width is already known.
    public func learnOffsetWidth() async {
        guard !store.knowsOffsetWidth, let master else { return }
        if let width = await master.firstVersion({ OffsetWidth(version: $0) }) { store.tell(width) }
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
