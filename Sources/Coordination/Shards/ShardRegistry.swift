import Erasure
import Model
import ReplicaControl

/// The shard files of a server, and the table that its heartbeats report.
///
/// Of a shard that is in several directories, one copy is listed and served. Another takes its
/// place when it is damaged or gone.
struct ShardRegistry {
    private var copies: [ShardID: [ShardCopy]] = [:]
    private var members: [Int: Set<ShardID>] = [:]
    private(set) var table = ShardTable()
    /// For each directory, a number that grows with every change in it.
    private(set) var revisions: [Int: Int] = [:]

    /// The directories that have failed, whose files do not count.
    var closed: Set<Int> = []

    /// The copies of a shard, starting with the listed one.
    subscript(id: ShardID) -> [ShardCopy] {
        get { copies[id] ?? [] }
        set {
            let usable = newValue.filter { !closed.contains($0.directory.number) }
            let ranked = usable.filter { !$0.isDamaged } + usable.filter(\.isDamaged)
            for copy in self[id] {
                members[copy.directory.number]?.remove(id)
                revisions[copy.directory.number, default: 0] += 1
            }
            for copy in ranked {
                members[copy.directory.number, default: []].insert(id)
                revisions[copy.directory.number, default: 0] += 1
            }
            copies[id] = ranked.isEmpty ? nil : ranked
            table[id] = ranked.first?.status
        }
    }

    func ids(in directory: Int) -> Set<ShardID> { members[directory] ?? [] }
}
