import Log
import RPC
import Sockets
import Synchronization
import Testing
import WireMessages

/// Calls answered at once: to the caller they must not differ from the others.
@Suite(.timeLimit(.minutes(2))) struct FastPathTests {
    /// Two servers of one service, the second with a fast path.
    ///
    /// Requests with a count of 101 wait until they are given up, those with 102 for a second.
    private struct Pair {
        let plain: RPCServer
        let fast: RPCServer
        /// Answers given at once.
        let quick = Count()
        /// Calls that reached a service.
        let served = Count()
        /// Calls of a service that were cancelled.
        let cancelled = Count()

        init(isAdmitted: Bool = true) async throws {
            let quick = quick
            let served = served
            let cancelled = cancelled
            let service = SmallMaster(assigned: { request in
                served.add()
                if request.count == 101 {
                    do {
                        try await Task.sleep(for: .seconds(600))
                    } catch {
                        cancelled.add()
                        throw error
                    }
                }
                if request.count == 102 { try await Task.sleep(for: .seconds(1)) }
                return try Pair.respond(request)
            })
            var path = FastPath()
            path.add(MasterPb_Seaweed.assign, requestBytes: 1000) { request, _ in
                guard request.count <= 100, let response = try? Pair.respond(request) else {
                    return nil
                }
                quick.add()
                return response
            }
            var servers: [RPCServer] = []
            for fast in [FastPath(), path] {
                servers.append(
                    try await RPCServer.start(
                        host: "127.0.0.1", port: 0, services: [Gated(service) { isAdmitted }],
                        loops: .shared,
                        maxRequestBytes: 1 << 20, fast: fast, logger: .silent))
            }
            plain = servers[0]
            fast = servers[1]
        }

        private static func respond(
            _ request: MasterPb_AssignRequest
        ) throws -> MasterPb_AssignResponse {
            switch request.collection {
            case "none": throw RPCError(code: .resourceExhausted, message: "no room: 100 % é")
            case "odd": throw CancellationError()
            default:
                return .with {
                    $0.fid = request.collection
                    $0.count = request.count
                }
            }
        }

        func end() async {
            await plain.shutdown(grace: .seconds(2))
            await fast.shutdown(grace: .seconds(2))
        }
    }

    private func request(_ collection: String, _ count: UInt64 = 1) -> [UInt8] {
        MasterPb_AssignRequest.with {
            $0.collection = collection
            $0.count = count
        }.serializedBytes()
    }

    /// A call as it is sent, and what it must lead to.
    private struct Case {
        let name: String
        var path = RawCaller.assign
        var headers: [(String, String)] = []
        let parts: [[UInt8]]
        /// The status.
        let status: Int?
        /// Whether it is answered without the service; `nil`: only if all of it comes in time.
        var isQuick: Bool? = false
    }

    private func cases() -> [Case] {
        let small = RawCaller.framed(request("c", 3))
        let large = RawCaller.framed(request(String(repeating: "x", count: 2000)))
        let none = RawCaller.framed(request("none"))
        return [
            Case(name: "plain", parts: [small], status: 0, isQuick: true),
            Case(name: "empty message", parts: [RawCaller.framed([])], status: 0, isQuick: true),
            Case(name: "byte by byte", parts: small.map { [$0] }, status: 0, isQuick: nil),
            Case(name: "end alone", parts: [small, []], status: 0, isQuick: nil),
            Case(
                name: "metadata", headers: [("x-a", "b")], parts: [small], status: 0, isQuick: true),
            Case(name: "large", parts: [large], status: 0),
            Case(name: "an error", parts: [none], status: 8),
            Case(name: "an odd error", parts: [RawCaller.framed(request("odd"))], status: 1),
            Case(name: "no message", parts: [[]], status: 12),
            Case(name: "two messages", parts: [small + small], status: 12),
            Case(name: "half a message", parts: [Array(small.dropLast())], status: 3),
            Case(name: "half a prefix", parts: [[0, 0]], status: 3),
            Case(name: "no protobuf", parts: [RawCaller.framed([0x0a, 0xff])], status: 3),
            Case(name: "compressed", parts: [RawCaller.framed([1, 2], flag: 1)], status: 12),
            Case(
                name: "compression", headers: [("grpc-encoding", "gzip")], parts: [small],
                status: 12),
            Case(
                name: "oversized", parts: [RawCaller.framed([1], length: (1 << 20) + 1)], status: 8),
            Case(name: "unknown", path: "/master_pb.Seaweed/None", parts: [small], status: 12),
            Case(name: "no path", path: "/", parts: [small], status: 12),
        ]
    }

    @Test("Every kind of call is answered as by the service, to the byte")
    func equal() async throws {
        let pair = try await Pair()
        let plain = try await RawCaller(port: pair.plain.port)
        let fast = try await RawCaller(port: pair.fast.port)
        for one in cases() {
            let wanted = try await plain.response(one.path, headers: one.headers, parts: one.parts)
            let before = pair.quick.current
            let found = try await fast.response(one.path, headers: one.headers, parts: one.parts)
            #expect(found == wanted, "\(one.name)")
            if let isQuick = one.isQuick {
                // on a busy machine a message may come too late after its head: once must do
                for _ in 0..<50 where isQuick && pair.quick.current == before {
                    _ = try await fast.response(one.path, headers: one.headers, parts: one.parts)
                }
                #expect((pair.quick.current > before) == isQuick, "\(one.name)")
            }
            if let status = one.status { #expect(found.status == status, "\(one.name): \(found)") }
            #expect(found.status != nil, "\(one.name): \(found)")
        }
        #expect(try await fast.response(parts: [RawCaller.framed(request("c"))]).status == 0)
        #expect(fast.isOpen && plain.isOpen)
        await pair.end()
    }

    @Test("Two hundred calls at once, one of them stalled half-way, one given up: all are answered")
    func manyStreams() async throws {
        let pair = try await Pair()
        let caller = try await RawCaller(port: pair.fast.port)
        let message = RawCaller.framed(request("c", 7))
        let stalled = try await caller.call()
        await stalled.send(Array(message.prefix(7)))
        let dropped = try await caller.call()
        await dropped.send(Array(message.prefix(3)))
        dropped.reset()
        try await withThrowingTaskGroup(of: (Int, RawResponse).self) { group in
            for number in 0..<200 {
                // every tenth is one for the service
                let bytes = RawCaller.framed(
                    request(
                        String(repeating: "y", count: number % 10 == 0 ? 2000 : 5),
                        UInt64(number % 100))
                )
                group.addTask { (number, try await caller.response(parts: [bytes])) }
            }
            for try await (number, response) in group {
                #expect(response.status == 0)
                let message = try MasterPb_AssignResponse(
                    serializedBytes: response.body[0])
                #expect(message.count == UInt64(number % 100))
                #expect(message.fid.utf8.count == (number % 10 == 0 ? 2000 : 5))
            }
        }
        #expect(pair.quick.current + pair.served.current == 200)
        #expect(pair.served.current >= 20)
        await stalled.send(Array(message.dropFirst(7)), isLast: true)
        #expect(try await stalled.response().status == 0)
        #expect(pair.quick.current + pair.served.current == 201)
        await pair.end()
    }

    @Test("A call in pieces, sent before the server's settings were heard of, harms no other")
    func beforeSettings() async throws {
        let pair = try await Pair()
        let caller = try await RawCaller(port: pair.fast.port, listens: false)
        let waiting = try await caller.call()
        await waiting.send(RawCaller.framed(request("c", 102)), isLast: true)
        let message = RawCaller.framed(request(String(repeating: "y", count: 900), 5))
        // the answer to this one is an error, which is left to the service
        let none = RawCaller.framed(request("none"))
        for whole in [message, none] {
            let call = try await caller.call()
            await call.send(Array(whole.prefix(6)))
            await call.send(Array(whole.dropFirst(6)), isLast: true)
            if whole == none {
                caller.listen()
                #expect(try await call.response().status == 8)
            }
        }
        #expect(try await waiting.response().status == 0)
        #expect(caller.isOpen)
        await pair.end()
    }

    @Test("A caller that gives up ends the call, and only that")
    func cancelled() async throws {
        let pair = try await Pair()
        let caller = try await RawCaller(port: pair.fast.port)
        let call = try await caller.call()
        await call.send(RawCaller.framed(request("c", 101)), isLast: true)
        await until { pair.served.current == 1 }
        call.reset()
        await until { pair.cancelled.current == 1 }
        #expect(try await caller.response(parts: [RawCaller.framed(request("c"))]).status == 0)
        let other = try await caller.call()
        await other.send(RawCaller.framed(request("c", 101)), isLast: true)
        await until { pair.served.current == 2 }
        caller.close()
        await until { pair.cancelled.current == 2 }
        await pair.end()
    }

    @Test("Callers that are not admitted get nothing at once")
    func notAdmitted() async throws {
        let pair = try await Pair(isAdmitted: false)
        let caller = try await RawCaller(port: pair.fast.port)
        let response = try await caller.response(parts: [RawCaller.framed(request("c"))])
        #expect(response.status == 7 && response.message.contains("-whiteList"))
        #expect(response.body.isEmpty && pair.quick.current == 0 && pair.served.current == 0)
        await pair.end()
    }

    @Test("A stop lets calls finish that have begun, at once or in a service")
    func shutdown() async throws {
        let pair = try await Pair()
        let caller = try await RawCaller(port: pair.fast.port)
        let message = RawCaller.framed(request("c", 7))
        let half = try await caller.call()
        await half.send(Array(message.prefix(7)))
        let slow = try await caller.call()
        await slow.send(RawCaller.framed(request("d", 102)), isLast: true)
        await until { pair.served.current == 1 }
        let server = pair.fast
        let stop = Task { await server.shutdown(grace: .seconds(60)) }
        // the listener goes first
        while let other = try? await RawCaller(port: server.port) { other.close() }
        await half.send(Array(message.dropFirst(7)), isLast: true)
        let response = try await half.response()
        #expect(response.status == 0)
        #expect(
            try MasterPb_AssignResponse(serializedBytes: response.body[0]).count == 7
        )
        #expect(try await slow.response().status == 0)
        await stop.value
        await until { !caller.isOpen }
        await pair.end()
    }
}
