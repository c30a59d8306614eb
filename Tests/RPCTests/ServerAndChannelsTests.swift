import Log
import Bytes
import Glibc
import Model
import Sockets
import Locks
import Testing
import ReplicaControl
import WireMessages

@testable import PeerCalls
@testable import RPC

@Suite(.timeLimit(.minutes(2))) struct ServerAndChannelsTests {
    private func assign(
        _ channels: PeerChannels, _ address: PeerAddress,
        _ request: MasterPb_AssignRequest = .init(),
        timeout: Duration = .seconds(20)
    ) async throws -> MasterPb_AssignResponse {
        try await channels.call(address, timeout: timeout, MasterPb_Seaweed.assign, request)
    }

    @Test("Calls of many tasks share one connection")
    func unary() async throws {
        let server = try await Quiet.serve(
            SmallMaster(assigned: { request in .with { $0.count = request.count + 1 } }))
        let channels = PeerChannels(loops: .shared)
        try await withThrowingTaskGroup(of: UInt64.self) { group in
            for number in 0..<200 {
                group.addTask {
                    try await assign(
                        channels, Quiet.address(server.port), .with { $0.count = UInt64(number) }
                    ).count
                }
            }
            var sum: UInt64 = 0
            for try await count in group { sum += count }
            #expect(sum == 200 * 201 / 2)
        }
        #expect(channels.counts == (shared: 1, streams: 0))
        await channels.close()
        await server.shutdown(grace: .seconds(2))
        await #expect(throws: PeerError.self) {
            try await assign(channels, Quiet.address(server.port))
        }
    }

    @Test("A stream has a connection of its own, both sides run at once, its end frees it")
    func stream() async throws {
        let server = try await Quiet.serve(
            SmallMaster(assigned: { request in .with { $0.count = request.count } }))
        let channels = PeerChannels(loops: .shared)
        let counts = try await channels.stream(Quiet.address(server.port)) { client in
            let (numbers, next) = AsyncStream.makeStream(of: UInt64.self)
            next.yield(1)
            return try await client.bidirectional(
                MasterPb_Seaweed.streamAssign,
                requests: { writer in
                    for await number in numbers {
                        try await writer.write(.with { $0.count = number })
                    }
                },
                responses: { responses in
                    var counts: [UInt64] = []
                    for try await response in responses {
                        counts.append(response.count)
                        #expect(channels.counts.streams == 1)
                        if response.count < 5 {
                            next.yield(response.count + 1)
                        } else {
                            next.finish()
                        }
                    }
                    return counts
                })
        }
        #expect(counts == [1, 2, 3, 4, 5])
        #expect(channels.counts == (shared: 0, streams: 0))
        await channels.close()
        await server.shutdown(grace: .seconds(2))
    }

    @Test("A server that falls silent ends a stream, also on a connection that was idle before")
    func silence() async throws {
        let loops = Loops(count: 1)
        let master = ScriptedMaster()
        let server = try await RPCServer.start(
            host: "127.0.0.1", port: 0, services: [master], loops: loops, maxRequestBytes: 1 << 20,
            logger: .silent)
        let channels = PeerChannels(
            loops: .shared, connectionLimit: 1,
            silence: KeepaliveSettings(interval: .milliseconds(250)))
        let address = Quiet.address(server.port)
        _ = try await channels.call(
            address, timeout: .seconds(20), MasterPb_Seaweed.getMasterConfiguration, .init())
        let mayWake = Atomic(false)
        let error = await #expect(throws: PeerError.self) {
            try await channels.call(address, timeout: .seconds(60)) { client in
                try await client.bidirectional(
                    MasterPb_Seaweed.sendHeartbeat,
                    requests: { writer in
                        try await writer.write(.init())
                        await until { master.streams.current == 1 }
                        loops.next().execute {
                            while !mayWake.load(ordering: .relaxed) { usleep(1000) }
                        }
                        try await Task.sleep(for: .seconds(90))
                    },
                    responses: { for try await _ in $0 {} })
            }
        }
        #expect(error?.kind == .unreachable)
        #expect(error?.description.contains("deadline exceeded") == false, "it waited to the end")
        mayWake.store(true, ordering: .relaxed)
        await channels.close()
        await server.shutdown(grace: .seconds(2))
        await loops.shutdown()
    }

    @Test("A method the server lacks is UNIMPLEMENTED, by name")
    func unimplemented() async throws {
        let server = try await Quiet.serve(SmallMaster())
        let channels = PeerChannels(loops: .shared)
        let address = Quiet.address(server.port)
        let lacked = await #expect(throws: PeerError.self) {
            try await channels.call(
                address, timeout: .seconds(20), MasterPb_Seaweed.volumeList, .init())
        }
        #expect(lacked?.kind == .refused)
        #expect(lacked?.description.contains("master_pb.Seaweed/VolumeList") == true)
        let foreign = await #expect(throws: PeerError.self) {
            try await channels.call(
                address, timeout: .seconds(20), VolumeServerPb_VolumeServer.ping, .init())
        }
        #expect(foreign?.kind == .refused)
        await channels.close()
        await server.shutdown(grace: .seconds(2))
    }

    @Test("Errors of every kind keep their text and their meaning")
    func errors() async throws {
        struct Odd: Error, CustomStringConvertible { let description = "odd thing happened" }
        let thrown: [(any Error & Sendable, PeerError.Kind, String)] = [
            (PeerError(.notFound, "no volume 9"), .notFound, "no volume 9"),
            (PeerError(.refused, "never"), .refused, "never"),
            (PeerError(.failed, "not today"), .failed, "not today"),
            (PeerError(.unreachable, "gone"), .unreachable, "gone"),
            (RPCError(code: .resourceExhausted, message: "growing"), .failed, "growing"),
            (Odd(), .failed, "odd thing happened"),
        ]
        for (error, kind, text) in thrown {
            let server = try await Quiet.serve(SmallMaster(assigned: { _ in throw error }))
            let channels = PeerChannels(loops: .shared)
            let address = Quiet.address(server.port)
            let seen = await #expect(throws: PeerError.self) { try await assign(channels, address) }
            #expect(seen?.kind == kind, "\(error)")
            #expect(seen?.description.contains(text) == true, "\(String(describing: seen))")
            #expect(seen?.description.contains(address.description) == true)
            await channels.close()
            await server.shutdown(grace: .seconds(2))
        }
    }

    @Test("A taken port is an error that names it")
    func taken() async throws {
        let server = try await Quiet.serve(SmallMaster())
        let error = await #expect(throws: RPCServerError.self) {
            _ = try await Quiet.serve(SmallMaster(), port: server.port)
        }
        let text = error.map { "\($0)" } ?? ""
        #expect(text.contains("127.0.0.1:\(server.port)"), "\(text)")
        #expect(text.contains("in use"), "\(text)")
        await server.shutdown(grace: .seconds(2))
        let nowhere = await #expect(throws: RPCServerError.self) {
            _ = try await RPCServer.start(
                host: "256.1.1.1", port: 0, services: [], loops: .shared, logger: .silent)
        }
        #expect(nowhere != nil)
    }

    @Test("A request above the bound is refused, the server goes on")
    func oversized() async throws {
        let server = try await Quiet.serve(SmallMaster(), maxRequestBytes: 1 << 20)
        let channels = PeerChannels(loops: .shared)
        let address = Quiet.address(server.port)
        let large = MasterPb_AssignRequest.with {
            $0.collection = String(repeating: "x", count: 2 << 20)
        }
        await #expect(throws: PeerError.self) { try await assign(channels, address, large) }
        _ = try await assign(channels, address)
        await channels.close()
        await server.shutdown(grace: .seconds(2))
    }

    @Test("Messages of several megabytes go both ways")
    func large() async throws {
        // bytes: to check a text of this size would hold up all other tests for seconds
        let server = try await Quiet.serve(Blobs())
        let channels = PeerChannels(loops: .shared)
        let size = 6 << 20
        let response = try await channels.call(Quiet.address(server.port), timeout: .seconds(20)) {
            _ = try await $0.unary(
                VolumeServerPb_VolumeServer.writeNeedleBlob,
                .with {
                    $0.size = Int32(size)
                    $0.needleBlob = [UInt8](repeating: 7, count: size)
                })
            return try await $0.unary(
                VolumeServerPb_VolumeServer.readNeedleBlob, .with { $0.size = Int32(size) })
        }
        #expect(response.needleBlob == [UInt8](repeating: 9, count: size))
        await channels.close()
        await server.shutdown(grace: .seconds(2))
    }

    private struct Blobs: RPCService {
        func register(in routes: inout RPCRoutes) {
            routes.unary(VolumeServerPb_VolumeServer.writeNeedleBlob) { request, _ in
                guard request.needleBlob == [UInt8](repeating: 7, count: Int(request.size)) else {
                    throw RPCError(code: .dataLoss, message: "other bytes came than were sent")
                }
                return .init()
            }
            routes.unary(VolumeServerPb_VolumeServer.readNeedleBlob) { request, _ in
                .with { $0.needleBlob = [UInt8](repeating: 9, count: Int(request.size)) }
            }
        }
    }

    @Test("A call that is not answered ends with its time")
    func deadline() async throws {
        let server = try await Quiet.serve(
            SmallMaster(assigned: { _ in
                try await Task.sleep(for: .seconds(600))
                return .init()
            }))
        let channels = PeerChannels(loops: .shared)
        let clock = ContinuousClock()
        let begun = clock.now
        let error = await #expect(throws: PeerError.self) {
            try await assign(channels, Quiet.address(server.port), timeout: .milliseconds(200))
        }
        #expect(error?.kind == .unreachable)
        #expect(clock.now - begun < .seconds(30))
        await channels.close()
        await server.shutdown(grace: .milliseconds(100))
    }

    @Test("A server that was away is reached again with the next call")
    func reconnect() async throws {
        let channels = PeerChannels(loops: .shared)
        let first = try await Quiet.serve(SmallMaster())
        let address = Quiet.address(first.port)
        _ = try await assign(channels, address)
        await first.shutdown(grace: .seconds(2))
        for _ in 0..<5 {
            let error = await #expect(throws: PeerError.self) {
                try await assign(channels, address)
            }
            #expect(error?.kind == .unreachable)
        }
        let second = try await Quiet.serve(SmallMaster(), port: first.port)
        _ = try await assign(channels, address)
        await channels.close()
        await second.shutdown(grace: .seconds(2))
    }

    @Test("Stopping lets calls under way finish, and ends what takes too long")
    func shutdown() async throws {
        let (begun, begin) = AsyncStream.makeStream(of: Void.self)
        let server = try await Quiet.serve(
            SmallMaster(assigned: { request in
                begin.yield()
                try await Task.sleep(for: request.count == 1 ? .milliseconds(300) : .seconds(600))
                return .with { $0.count = 1 }
            }))
        let channels = PeerChannels(loops: .shared)
        let address = Quiet.address(server.port)
        let quick = Task { try await assign(channels, address, .with { $0.count = 1 }) }
        let slow = Task { try await assign(channels, address, .with { $0.count = 2 }) }
        var calls = begun.makeAsyncIterator()
        await calls.next()
        await calls.next()
        await server.shutdown(grace: .seconds(5))
        #expect(try await quick.value.count == 1)
        await #expect(throws: PeerError.self) { try await slow.value }
        await channels.close()
    }

    @Test("A port that is none is refused, not fatal")
    func noPort() async throws {
        let channels = PeerChannels(loops: .shared)
        let error = await #expect(throws: PeerError.self) {
            try await assign(channels, PeerAddress(host: "127.0.0.1", port: 60000))
        }
        #expect(error?.kind == .unreachable)
        await channels.close()
    }

    @Test("Beyond the limit the connection that was used least recently is closed")
    func limit() async throws {
        let channels = PeerChannels(loops: .shared, connectionLimit: 2)
        var servers: [RPCServer] = []
        for _ in 0..<4 { servers.append(try await Quiet.serve(SmallMaster())) }
        for server in servers + servers {
            _ = try await assign(channels, Quiet.address(server.port))
            #expect(channels.counts.shared <= 2)
        }
        await channels.close()
        for server in servers { await server.shutdown(grace: .seconds(2)) }
    }

    @Test("Callers whose address is not admitted are refused with what to do")
    func gate() async throws {
        let allowed = Mutex(true)
        let server = try await RPCServer.start(
            host: "127.0.0.1", port: 0,
            services: [Gated(SmallMaster()) { allowed.withLock { $0 } }],
            loops: .shared, logger: .silent)
        let channels = PeerChannels(loops: .shared)
        _ = try await assign(channels, Quiet.address(server.port))
        allowed.withLock { $0 = false }
        let error = await #expect(throws: PeerError.self) {
            try await assign(channels, Quiet.address(server.port))
        }
        #expect(error?.kind == .refused && error?.description.contains("-whiteList") == true)
        await channels.close()
        await server.shutdown(grace: .seconds(2))
    }

    @Test("Messages that are none are refused, and others are unaffected")
    func malformed() async throws {
        let server = try await Quiet.serve(
            SmallMaster(assigned: { request in .with { $0.count = request.count } }))
        let channels = PeerChannels(loops: .shared)
        let address = Quiet.address(server.port)
        let bad: [[UInt8]] = [
            [0x0a], [0x0a, 0xff, 0xff, 0xff, 0xff, 0x0f], [0x07],
            [UInt8](repeating: 0xff, count: 100), [0x12, 2, 0xc3, 0x28],
        ]
        for bytes in bad {
            let error = await #expect(throws: PeerError.self, "\(bytes)") {
                try await channels.call(
                    address, timeout: .seconds(20),
                    UnaryMethod<Raw, MasterPb_AssignResponse>(MasterPb_Seaweed.assign.path),
                    .with { $0.unknownFields = bytes })
            }
            #expect(error?.kind == .refused)
            #expect(try await assign(channels, address, .with { $0.count = 4 }).count == 4)
        }
        await channels.close()
        await server.shutdown(grace: .seconds(2))
    }

    @Test("Connections that speak no HTTP/2, or nothing at all, harm nobody")
    func noise() async throws {
        let server = try await Quiet.serve(SmallMaster())
        let channels = PeerChannels(loops: .shared)
        for bytes in [
            "GET / HTTP/1.1\r\n\r\n", "\0\0\0", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\nxxxxxxxxxxxxx",
        ] {
            let noise = try await Noise(port: server.port, bytes)
            _ = try await assign(channels, Quiet.address(server.port))
            await noise.close()
        }
        await channels.close()
        await server.shutdown(grace: .seconds(2))
    }
}

/// A message of any bytes.
private struct Raw: WireMessage {
    var unknownFields: [UInt8] = []
}

/// A connection that has sent something.
private struct Noise: Sendable {
    private let connection: OnLoop<Connection>

    init(port: Int, _ text: String) async throws {
        let loop = Loops.shared.next()
        connection = try await withCheckedThrowingContinuation { continuation in
            loop.execute {
                loop.connect(host: "127.0.0.1", port: port, within: .seconds(5)) { result in
                    continuation.resume(
                        with: result.map { connection in
                            connection.write(ByteBuffer(string: text))
                            return OnLoop(connection, on: loop)
                        })
                }
            }
        }
    }

    func close() async {
        await withCheckedContinuation { continuation in
            connection.run {
                $0.close()
                continuation.resume()
            }
        }
    }
}
