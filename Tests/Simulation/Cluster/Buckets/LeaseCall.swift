import Allocation
import Model
import ReplicaControl

@testable import Cluster
@testable import Replication

/// A replica's request for a lease on its way through the simulated network.
final class LeaseCall: @unchecked Sendable {
    // Only the world's thread uses it.
    /// A confirmation of one volume alone.
    private static let bareGrant = LeaseGrant(term: 0)

    private let server: Server
    private var completion: (@Sendable (LeaseGrant?) -> Void)?

    init(from server: Server, _ completion: @escaping @Sendable (LeaseGrant?) -> Void) {
        self.server = server
        self.completion = completion
        world.timeline.after(server.isAlive ? LeaseRequest.timeout.ticks : 0) { self.finish(nil) }
    }

    private var world: World { server.world }
    private var plant: BucketPlant? { world.buckets?.plant }

    private func finish(_ grant: LeaseGrant?) {
        guard let completion = completion.take() else { return }
        var planted = grant
        if plant == .noLease || world.plant == .readLease { planted = grant ?? Self.bareGrant }
        if world.plant == .leaseTerm, grant != nil { planted = LeaseGrant(term: 1) }
        if !world.hasLeaseTerms, grant != nil { planted = Self.bareGrant }
        let result = planted
        server.after(0, orElse: { completion(nil) }) { completion(result) }
    }

    func ask(_ peer: Machine, about id: VolumeID) {
        let holder = server.machine
        world.request(
            from: holder.number, to: peer,
            { [self] (member, reply: @escaping Completion<LeaseGrant?>) in
                guard let volume = member.volumes[id],
                    holder.hasWrongKey == member.machine.hasWrongKey
                else { return reply(.success(nil)) }
                let url = holder.address.http
                var grant = LeaseGrant?.none
                if plant != .memberWithoutPromise {
                    grant = member.host.leases.confirm(url, in: volume)
                } else if member.host.members(of: volume)?.contains(url) == true {
                    grant = Self.bareGrant
                }
                if grant != nil { world.coverage.count("leases from members") }
                reply(.success(grant))
            }
        ) { self.finish(try? $0.get()) }
    }

    func askLeader(_ request: LeaseRequest) {
        guard let leader = server.connection?.leader, !leader.hasEnded else { return finish(nil) }
        let number = server.machine.number
        guard !world.network.dropsCall(from: number, to: leader.node, .rpc, at: world.now),
            let delay = world.latency(from: number, to: leader.node)
        else { return }
        world.timeline.after(delay) { [self] in
            world.timeline.spawn { [self] in
                let grant: LeaseGrant?
                if plant == .leaderWithoutPromise {
                    let isMember = leader.catalog[request.volume]?[request.directory] == .member
                    grant = isMember ? Self.bareGrant : nil
                } else {
                    grant = try? await Executor(leader).confirm(
                        request, freshTerm: world.generator.next())
                }
                if grant != nil { world.coverage.count("leases from the leader") }
                guard let delay = world.latency(from: leader.node, to: number) else { return }
                world.timeline.after(delay) { self.finish(grant) }
            }
        }
    }
}
