import Model
import Needles

/// Reads each chunk from the first replica of a data volume that has it intact.
final class ChunkReplicas: ChunkSource {
    private var opened: [ReadOnlyVolume] = []
    /// The replicas that no chunk has needed yet.
    private var unopened: ArraySlice<ExportReplica>

    /// Opens the first replica that can be read; throws if none can.
    init(_ replicas: [ExportReplica]) throws {
        let first = try OpenReplicas(replicas)
        opened = [first.primary]
        unopened = first.unopened
    }

    func lastVersion(of key: NeedleKey) throws(NeedleError) -> StoredNeedle? {
        var failure: NeedleError?
        var index = 0
        while index < opened.count || openAnother() {
            do {
                // A replica that has only the chunk's tombstone returns no bytes.
                if let needle = try opened[index].lastVersion(of: key), needle.length > 0 {
                    return needle
                }
            } catch {
                failure = failure ?? error
            }
            index += 1
        }
        if let failure { throw failure }
        return nil
    }

    private func openAnother() -> Bool {
        while let replica = unopened.popFirst() {
            guard let volume = try? replica.open() else { continue }
            opened.append(volume)
            return true
        }
        return false
    }
}
