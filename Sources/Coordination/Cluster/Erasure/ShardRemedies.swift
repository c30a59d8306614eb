import Allocation
import Model
import ReplicaControl

/// The part of ``Remedies`` for issues with shards.
///
/// Each issue has a function whose cases are tried in order. A forced decode gives up data, so it
/// comes only after the cases in which waiting or another command loses less.
struct ShardRemedies<Map: ClusterMap> {
    private let planner: Planner<Map>
    private let volume: VolumeHealth
    private let set: ReplicaSet

    init(_ planner: Planner<Map>, _ volume: VolumeHealth) {
        self.planner = planner
        self.volume = volume
        self.set = volume.set
    }

    /// Returns the command that resolves an issue, or `nil` if there is nothing to run.
    func command(for kind: VolumeIssue.Kind) -> JobRequest? {
        switch kind {
        case .shardsLost: forLostShards()
        case .shardsMissing: isBeyondRebuilding ? .decode(force: true) : .repair
        case .shardDamaged: forDamagedShards()
        case .shardsMisplaced: forMisplacedShards()
        case .converting: forUnfinishedConversion()
        case .unlistedShards: forUnlistedShards()
        default: nil
        }
    }

    // MARK: Issues

    private func forLostShards() -> JobRequest? {
        // Without a member, the volume is lost or stale, and that issue has the command.
        if set.members.isEmpty { return nil }
        if let member = onlyUnreadableMember {
            return .remove(member.server.key, .proof, isTool: false)
        }
        return .decode(force: true)
    }

    private func forDamagedShards() -> JobRequest? {
        // The missing shards may repair the damage, and their issue names the servers to start.
        if volume.has(.shardsMissing) || volume.has(.shardsLost) { return nil }
        // The leader rebuilds damaged shards by itself for as long as it can.
        return isBeyondRebuilding ? .decode(force: true) : nil
    }

    private func forMisplacedShards() -> JobRequest? {
        let shards = ShardPlanner(planner: planner, set: set)
        // The leader moves the shards by itself, unless no placement fits their ratio.
        // Either command is refused until other issues are resolved, such as a replica that differs.
        guard volume.job == nil, set.isWhole,
            (try? planner.preconditions(of: set).requireCompactable()) != nil,
            let base = set.shardSets.first(where: { $0.isComplete && cannotSpread($0, shards) })
        else { return nil }
        guard let ratio = shards.fittingRatio(bytes: base.encoding.baseSize),
            ratio != set.base?.shards?.encoding.ratio
        else { return .decode(force: false) }
        return .encode(ratio, force: false)
    }

    private func forUnfinishedConversion() -> JobRequest? {
        let isStuck = volume.job == nil && (wasRefused || volume.state?.obstacle.isEmpty == false)
        guard isStuck else { return nil }
        let conversion = ExtractionPlanner(planner: planner, set: set)
        if conversion.holders.isEmpty { return .delete }
        if wasRefused || conversion.lacksShards { return .decode(force: true) }
        // Force does not help against any other obstacle, such as a lack of space.
        return nil
    }

    private func forUnlistedShards() -> JobRequest? {
        let conversion = ExtractionPlanner(planner: planner, set: set)
        if conversion.isUnconverted { return .decode(force: conversion.lacksShards) }
        let haveLastCopies =
            set.hasOnlyShards
            && !set.salvageableEncodings.isSubset(of: volume.state?.expiredEncodings ?? [])
        if haveLastCopies { return .decode(force: true) }
        // Only active members show that a live volume does without these shards.
        if set.isLive, !set.isActive { return nil }
        return .discardShards
    }

    // MARK: Conditions

    /// Returns whether merging a non-member has failed, and its base is gone for good.
    func isBeyondMerging(_ directory: DirectoryID?) -> Bool {
        guard volume.state?.errors[.merge] != nil, let replica = directory.flatMap(set.replica(in:))
        else { return false }
        return set.hasDoubtfulBase(replica) && !isServerAway
    }

    /// Whether a known server is down, so that missing shards may yet return.
    private var isServerAway: Bool {
        let urls = Set(planner.map.connectedServers.filter { !$0.isSilent }.map(\.url))
        return planner.map.catalog.directories.values.contains { !urls.contains($0.url) }
    }

    /// Whether a server has refused the last rebuild or conversion.
    private var wasRefused: Bool { volume.state?.isBeyondRepair == true }

    /// Whether a rebuild was refused for lost data, and a member is there to decode the rest.
    ///
    /// With enough intact shards, a refusal has another cause.
    private var isBeyondRebuilding: Bool {
        wasRefused && !self.set.members.isEmpty
            && self.set.shardSets.contains(where: \.hasTooFewIntact)
    }

    /// The one member whose base is lost, if the others have its files and no removal has failed.
    private var onlyUnreadableMember: ObservedReplica? {
        guard self.set.isAuditable, volume.state?.errors[.remove] == nil else { return nil }
        let lost = self.set.shardSets.filter { !$0.isReadable }.map(\.encoding.id)
        let unreadable = self.set.members.filter { member in lost.contains { $0 == member.base?.id }
        }
        return unreadable.count == 1 ? unreadable[0] : nil
    }

    private func cannotSpread(_ base: ShardSet, _ shards: ShardPlanner<Map>) -> Bool {
        do throws(Obstacle) {
            _ = try shards.spreading(of: base)
            return false
        } catch {
            return error.kind == .refused
        }
    }
}
