import Erasure
import ReplicaControl
import Locks

/// Tries the ways of reading a record from SeaweedFS's shards until one gives an intact record.
final class UnconvertedSearch: Sendable {
    private let peers: UnconvertedPeers
    private let settings: UnconvertedSettings
    /// The possible layouts, beginning with the one that succeeded last.
    private let layouts: Mutex<[ShardLayout]>

    init(_ peers: UnconvertedPeers, _ settings: UnconvertedSettings, shardSize: UInt64) {
        self.peers = peers
        self.settings = settings
        layouts = Mutex(settings.layouts(shardSize: shardSize))
    }

    /// Returns a reader for the most likely layout.
    func reader(_ method: UnconvertedReader.Method) -> UnconvertedReader {
        UnconvertedReader(method, layouts.withLock { $0[0] }, peers, settings)
    }

    /// Returns the first result of `attempt`, which gives `nil` for a damaged record.
    func run<R>(
        from first: UnconvertedReader.Method = .direct, _ attempt: (UnconvertedReader) throws -> R?
    ) throws -> R? {
        var queue = layouts.withLock { $0 }.map { ($0, first) }[...]
        var unavailable: StepError?
        while let (layout, method) = queue.popFirst() {
            let reader = UnconvertedReader(method, layout, peers, settings)
            do {
                if let result = try attempt(reader) {
                    layouts.withLock { $0.swapAt(0, $0.firstIndex(of: layout) ?? 0) }
                    return result
                }
                if method == .direct { queue.append((layout, .checked)) }
                if method == first { queue += reader.usedShards.map { (layout, .without($0)) } }
            } catch UnconvertedReader.Failure.unavailable(let error) {
                if method == first { unavailable = error }
            }
        }
        if let unavailable { throw UnconvertedReader.Failure.unavailable(unavailable) }
        return nil
    }
}
