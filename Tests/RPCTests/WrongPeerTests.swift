import Model
import PeerCalls
import ReplicaControl
import Sockets
import Synchronization
import Testing
import WireMessages

@testable import RPC

@Suite("Calls that are meant for one server", .timeLimit(.minutes(2))) struct WrongPeerTests {
    private final class Identified: RPCService {
        let calls = Atomic(0)

        func register(in routes: inout RPCRoutes) {
            routes.identity = LocalIdentity(address: { "b.test:80" }, ids: { ["disk-b"] })
            routes.unary(MasterPb_Seaweed.assign) { [self] _, _ in
                calls.add(1, ordering: .relaxed)
                return .init()
            }
        }
    }

    private func assign(_ address: PeerAddress, _ channels: PeerChannels) async throws {
        _ = try await channels.call(
            address, timeout: .seconds(20), MasterPb_Seaweed.assign, .init())
    }

    @Test("another server acts on nothing, on shared and on dedicated connections")
    func refusal() async throws {
        let service = Identified()
        let server = try await Quiet.serve(service)
        let channels = PeerChannels(loops: .shared)
        let address = Quiet.address(server.port, port: server.port)
        try await assign(address, channels)
        try await assign(address.expecting("disk-b"), channels)
        let wrong = PeerError(
            .unreachable, "\(address): unavailable: its address leads to another server, b.test:80")
        for other in [address.advertised, address.expecting("disk-a")] {
            await #expect(throws: wrong) { try await assign(other, channels) }
        }
        await #expect(throws: wrong) {
            try await channels.stream(address.expecting("disk-c")) {
                try await $0.unary(MasterPb_Seaweed.assign, .init())
            }
        }
        #expect(service.calls.load(ordering: .relaxed) == 2)
        try await assign(address.expecting("b.test:80"), channels)
        await channels.close()
        await server.shutdown(grace: .seconds(2))
    }

    @Test("a server that states no identity is trusted")
    func olderServer() async throws {
        let server = try await Quiet.serve(SmallMaster(assigned: { _ in .init() }))
        let channels = PeerChannels(loops: .shared)
        try await assign(Quiet.address(server.port).expecting("anything"), channels)
        await channels.close()
        await server.shutdown(grace: .seconds(2))
    }
}
