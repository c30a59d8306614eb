import Allocation
import Model
import ReplicaControl

/// Decides which shards outlive a decode, because they can supply files that it has given up.
enum ReturnedShards {
    /// Returns the encodings that the job must leave to an operator instead of retiring them.
    static func encodings(in set: ReplicaSet, members: [ObservedReplica], after job: Job)
        -> [EncodingID]
    {
        guard members.allSatisfy({ ($0.status?.damagedFiles ?? 0) > 0 }) else { return [] }
        // The leader also finishes a decode whose job has ended, and then cannot know what that saw.
        guard job.kind == .retire || job.request == .decode(force: true) else { return [] }
        return set.row.encodings.listed.filter { entry in
            guard let shards = Base(entry.encoding, in: set).shards, shards.isReadable else {
                return false
            }
            return shards.sources.contains { shard in
                !job.expectedShards.contains { $0.status.id == shard.status.id }
            }
        }.map(\.encoding.id)
    }
}
