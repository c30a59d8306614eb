import Allocation
import Model
import ReplicaControl

@testable import Cluster
@testable import Replication

/// A replica's request for a lease on its way through the simulated network.
final class LeaseCall: @unchecked Sendable {
    // Only the world's thread uses it.
    private let server: Server
    private var completion: (@Sendable (Bool) -> Void)?

    init(from server: Server, _ completion: @escaping @Sendable (Bool) -> Void) {
        self.server = server
        self.completion = completion
        world.timeline.after(server.isAlive ? LeaseRequest.timeout.ticks : 0) { self.finish(false) }
    }

    private var world: World { server.world }
    private var plant: BucketPlant? { world.buckets?.plant }

    private func finish(_ isConfirmed: Bool) {
        guard let completion = completion.take() else { return }
        let result = isConfirmed || plant == .noLease
        server.after(0, orElse: { completion(false) }) { completion(result) }
    }

    func ask(_ peer: Machine, about id: VolumeID) {
        let holder = server.machine
        world.request(
            from: holder.number, to: peer,
            { [self] (member, reply: @escaping Completion<Bool>) in
                guard let volume = member.volumes[id],
                    holder.hasWrongKey == member.machine.hasWrongKey
                else { return reply(.success(false)) }
                let url = holder.address.http
                let isConfirmed =
                    plant == .memberWithoutPromise
                    ? member.host.members(of: volume)?.contains(url) == true
                    : member.host.leases.confirm(url, in: volume)
                if isConfirmed { world.coverage.count("leases from members") }
                reply(.success(isConfirmed))
            }
        ) { self.finish((try? $0.get()) ?? false) }
    }

    func askLeader(_ request: LeaseRequest) {
        guard let leader = server.connection?.leader, !leader.hasEnded else { return finish(false) }
        let number = server.machine.number
        guard !world.network.dropsCall(from: number, to: leader.node, .rpc, at: world.now),
            let delay = world.latency(from: number, to: leader.node)
        else { return }
        world.timeline.after(delay) { [self] in
            world.timeline.spawn { [self] in
                let isConfirmed =
                    plant == .leaderWithoutPromise
                    ? leader.catalog[request.volume]?[request.directory] == .member
                    : (try? await Executor(leader).confirm(request)) ?? false
                if isConfirmed { world.coverage.count("leases from the leader") }
                guard let delay = world.latency(from: leader.node, to: number) else { return }
                world.timeline.after(delay) { self.finish(isConfirmed) }
            }
        }
    }
}
