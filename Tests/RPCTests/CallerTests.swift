import PeerCalls
import RPC
import Sockets
import Testing
import ReplicaControl
import WireMessages

/// What callers see of servers beside their answers.
@Suite(.timeLimit(.minutes(2))) struct CallerTests {
    @Test("A stream's head comes at once, unless its request cannot be read")
    func heads() async throws {
        let server = try await Quiet.serve(SmallMaster())
        let caller = try await RawCaller(port: server.port)
        let path = MasterPb_Seaweed.volumeListStream.path
        let read = try await caller.response(path, parts: [RawCaller.framed([])])
        #expect(read.values("grpc-status") == ["5"] && !read.trailers.isEmpty)
        let unread = try await caller.response(path, parts: [RawCaller.framed([0])])
        #expect(unread.values("grpc-status") == ["3"] && unread.trailers.isEmpty)
        caller.close()
        await server.shutdown(grace: .seconds(2))
    }

    @Test("Who cannot be reached is named with the port")
    func refusedPort() async throws {
        let server = try await Quiet.serve(SmallMaster())
        await server.shutdown(grace: .seconds(2))
        let channels = PeerChannels(loops: .shared)
        let error = await #expect(throws: PeerError.self) {
            try await channels.call(
                Quiet.address(server.port), timeout: .seconds(20), MasterPb_Seaweed.assign, .init())
        }
        #expect(
            error?.description.hasSuffix(
                ": unavailable: gRPC port \(server.port) cannot be reached: Connection refused")
                == true,
            "\(String(describing: error))")
        await channels.close()
    }

    @Test("Thousands of calls may be given up in a row")
    func givenUp() async throws {
        let server = try await Quiet.serve(
            SmallMaster(assigned: { request in
                if request.count == 0 { try await Task.sleep(for: .seconds(600)) }
                return .with { $0.count = request.count }
            }))
        let caller = try await RawCaller(port: server.port)
        let message = RawCaller.framed([])
        for _ in 0..<5000 {
            let call = try await caller.call()
            await call.send(message, isLast: true)
            call.reset()
        }
        #expect(try await caller.response(parts: [RawCaller.framed([0x08, 7])]).status == 0)
        #expect(caller.isOpen)
        caller.close()
        await server.shutdown(grace: .seconds(2))
    }
}
