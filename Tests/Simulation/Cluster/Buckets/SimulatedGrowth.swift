import Allocation
import BucketMessages
import Model
import ReplicaControl

@testable import Cluster
@testable import Master

/// Finds and creates the volumes of buckets with the leader's real layouts and placement.
///
/// This type stands in only for the tasks that wait for a growth, and for the allocation of ids.
final class SimulatedGrowth: @unchecked Sendable {
    // Only the world's thread uses it.
    private unowned let site: BucketSite
    private var growing: Set<LayoutKey> = []
    /// The number of volume ids that were used up by creations which failed.
    private(set) var wastedIDs = 0

    init(_ site: BucketSite) { self.site = site }

    private var world: World { site.world }

    /// Returns a volume that takes files, and creates one if there is none.
    func volume(in layout: LayoutKey, by leader: Leader) async throws(BucketError) -> VolumeID {
        if let id = writableVolume(in: layout, by: leader) { return id }
        guard !leader.conditions.isWarmingUp, growing.insert(layout).inserted else {
            throw BucketError(.unavailable, "no volume is writable yet")
        }
        defer { growing.remove(layout) }
        if (try? await grow(layout, by: leader)) == nil {
            guard mayReduce(layout, by: leader), leader.beginReduction(of: layout) else {
                throw BucketError(.unavailable, "no volume can be added")
            }
            world.coverage.count("assigns with a replica fewer")
            if writableVolume(in: layout, by: leader) == nil { try await grow(layout, by: leader) }
        }
        // A real assign waits for the heartbeats that make the new volume writable.
        _ = try? await leader.wait(within: .seconds(1)) { _, _, _ in
            writableVolume(in: layout, by: leader)
        }
        guard let id = writableVolume(in: layout, by: leader) else {
            throw BucketError(.unavailable, "the new volume takes no files")
        }
        return id
    }

    private func mayReduce(_ layout: LayoutKey, by leader: Leader) -> Bool {
        site.plant != .failedDiskCounts || Candidates(leader.topology, layout).reason(.disk) == nil
    }

    private func writableVolume(in layout: LayoutKey, by leader: Leader) -> VolumeID? {
        var key = layout
        if site.plant == .reducedForGood { key.replication = leader.topology.placement(of: layout) }
        guard let slots = leader.topology.layouts.first(where: { $0.key == key })?.slots else {
            return nil
        }
        return world.pick(from: slots.indices.map { slots[$0].volume })
    }

    private func grow(_ layout: LayoutKey, by leader: Leader) async throws(BucketError) {
        var plan = GrowthPlan(layout: layout, volumes: 1)
        plan.placement =
            site.plant == .needlessReduction
            ? layout.replication.withOneFewer ?? layout.replication
            : leader.topology.placement(of: layout)
        try await create(firstOf: [plan], by: leader)
    }

    func create(firstOf plans: [GrowthPlan], by leader: Leader) async throws(BucketError) {
        for plan in plans {
            guard let volume = leader.place(plan) else { continue }
            let layout = plan.layout
            if plan.placement != layout.replication { site.checkReduction(of: layout, by: leader) }
            let id = world.oracle.addVolume(ttl: .none)
            site.collections[id] = layout.collection
            let info = VolumeInfo(
                id: id, collection: layout.collection,
                replication: site.plant == .reducedForGood ? plan.placement : layout.replication)
            let request = JobRequest.create(
                info, on: volume.servers, preallocate: 0, timeout: .seconds(5))
            let job = try? await Executor(leader).perform(
                request, for: id, queueTimeout: .seconds(5))
            leader.endCreation(of: volume, in: layout, by: job)
            guard job?.state == .done else {
                wastedIDs += 1
                throw BucketError(.unavailable, job?.error ?? "the job did not run")
            }
            world.oracle.volumes[id]?.isPublished = true
            return
        }
        throw BucketError(.unavailable, "too few servers can take a volume")
    }
}
