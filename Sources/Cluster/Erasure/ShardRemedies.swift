internal import Allocation
internal import Model
internal import ReplicaControl

/// The part of ``Remedies`` for issues with shards.
struct ShardRemedies<Map: ClusterMap> {
    private let planner: Planner<Map>
    private let volume: VolumeHealth
    private let set: ReplicaSet

    init(_ planner: Planner<Map>, _ volume: VolumeHealth) {
        (self.planner, self.volume, self.set) = (planner, volume, volume.set)
    }

    /// Whether a known server is down, so that missing shards may yet return.
    private var isServerAway: Bool {
        let urls = Set(planner.map.connectedServers.filter { !$0.isSilent }.map(\.url))
        return planner.map.catalog.directories.values.contains { !urls.contains($0.url) }
    }

    /// Returns whether merging a non-member has failed, and its base is gone for good.
    func isBeyondMerging(_ directory: DirectoryID?) -> Bool {
        guard volume.note?.errors[.merge] != nil, let replica = directory.flatMap(set.replica(in:))
        else { return false }
        return set.hasDoubtfulBase(replica) && !isServerAway
    }

    func commands(for kind: VolumeIssue.Kind) -> [JobRequest] {
        let extraction = ExtractionPlanner(planner: planner, set: set)
        let isRefused = volume.note?.isBeyondRepair == true
        switch kind {
        case .shardsLost:
            return set.members.isEmpty ? [] : [removalOfUnreadable() ?? .decode(force: true)]
        case .shardDamaged where volume.has(.shardsMissing) || volume.has(.shardsLost):
            // The missing shards may repair the damage, and their issue names the servers to start.
            return []
        case .shardsMissing, .shardDamaged:
            // With enough intact shards, a refusal has another cause than lost data.
            let hasTooFew = set.bases.contains { $0.lacking.count > $0.encoding.ratio.parity }
            if isRefused, hasTooFew, !set.members.isEmpty { return [.decode(force: true)] }
            return kind == .shardsMissing ? [.repair] : []
        case .shardsMisplaced: return replacementOfLayout()
        case .converting:
            guard volume.job == nil, isRefused || volume.note?.obstacle.isEmpty == false else {
                return []
            }
            if extraction.holders.isEmpty { return [.delete] }
            return isRefused || extraction.lacksShards ? [.decode(force: true)] : []
        case .unlistedShards where extraction.isUnconverted:
            return [.decode(force: extraction.lacksShards)]
        case .unlistedShards where set.hasOnlyShards && set.hasEnoughShardsToSalvage:
            return [volume.note?.hasExpiredShards == true ? .discardShards : .decode(force: true)]
        case .unlistedShards: return !set.isLive || set.isActive ? [.discardShards] : []
        default: return []
        }
    }

    /// Returns the command that deletes a member whose base is lost, if the others do not need it.
    private func removalOfUnreadable() -> JobRequest? {
        let lost = set.bases.filter { !$0.isReadable }.map(\.encoding.id)
        let unreadable = set.members.filter { member in lost.contains { $0 == member.base?.id } }
        guard set.isAuditable, unreadable.count == 1, volume.note?.errors[.remove] == nil else {
            return nil
        }
        return .remove(unreadable[0].server.key, .proof, isTool: false)
    }

    /// Returns the command for shards that no move can place well: another ratio, or none.
    private func replacementOfLayout() -> [JobRequest] {
        guard volume.job == nil, set.isWhole else { return [] }
        let shards = ShardPlanner(planner: planner, set: set)
        for base in set.bases where base.isComplete {
            do throws(Obstacle) {
                _ = try shards.spreading(of: base)
            } catch {
                guard error.kind == .refused else { continue }
                let ratio = shards.fittingRatio(bytes: base.encoding.baseSize)
                let isOther = ratio != nil && ratio != set.base?.encoding.ratio
                return [isOther ? .encode(ratio, force: false) : .decode(force: false)]
            }
        }
        return []
    }
}
