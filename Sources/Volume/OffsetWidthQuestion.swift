import Needles
import ReplicaControl

extension VolumeService {
    /// Finds out which build of the original there is in the cluster, if the volumes here do not tell: index
    /// rows for its servers and tools have the width that they read.
    ///
    /// Takes some seconds at most.
    public func learnOffsetWidth() async {
        guard !store.knowsOffsetWidth, let master else { return }
        if let width = await master.firstVersion({ OffsetWidth(version: $0) }) { store.tell(width) }
    }

    /// Asks again and again until somebody tells: those who know may be gone before this server stops.
    public func awaitOffsetWidth() async {
        var pause = Duration.seconds(10)
        while !store.knowsOffsetWidth, (try? await Task.sleep(for: pause)) != nil {
            await learnOffsetWidth()
            pause = min(pause * 2, .seconds(3600))
        }
    }
}
