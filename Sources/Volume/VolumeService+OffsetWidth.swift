import Needles
import ReplicaControl

extension VolumeService {
    /// Asks the cluster which index offset width its SeaweedFS build uses, unless the store knows.
    ///
    /// Index files for SeaweedFS servers and tools must use that width. Takes a few seconds at
    /// most.
    public func learnOffsetWidth() async {
        guard !store.knowsOffsetWidth, let master else { return }
        if let width = await master.firstVersion({ OffsetWidth(version: $0) }) { store.tell(width) }
    }

    /// Retries with backoff until the offset width is known.
    ///
    /// Asking at shutdown could be too late, because the SeaweedFS servers may be gone by then.
    public func awaitOffsetWidth() async {
        var pause = Duration.seconds(10)
        while !store.knowsOffsetWidth, (try? await Task.sleep(for: pause)) != nil {
            await learnOffsetWidth()
            pause = min(pause * 2, .seconds(3600))
        }
    }
}
