import Bytes
import Model
import Sockets
import Locks
import Testing
import WireMessages

@testable import RPC

/// What callers may not do, with time and bytes that the test moves.
@Suite struct LimitTests {
    /// Both ends of a connection.
    private final class Pair {
        let client = HTTP2Session(isServer: false)
        private let loop = Loops.manual().next()
        private let socket = ScriptedSocket()
        let rules: ServerRules
        private(set) weak var server: ServerConnection?

        init(_ service: SmallMaster = SmallMaster(), isAdmitted: Bool = true) {
            var routes = RPCRoutes()
            Gated(service) { isAdmitted }.register(in: &routes)
            let rules = ServerRules(routes: routes, fast: FastPath(), messageBytes: 1 << 20)
            self.rules = rules
            loop.open(socket) {
                let connection = ServerConnection($0, rules: rules)
                $0.events = connection
                server = connection
            }
            exchange()
        }

        var isClosed: Bool { socket.isClosed }
        /// What the server has said last.
        private(set) var heard: [UInt8] = []

        /// Lets both sides say what they have to say.
        func exchange() {
            while true {
                if let bytes = client.takeOutput() {
                    socket.arrivals.append(.bytes(Array(bytes.readableBytesView)))
                }
                loop.settle()
                let response = socket.takeSent()
                guard !response.isEmpty else { return }
                heard = response
                _ = client.receive(ByteBuffer(bytes: response))
            }
        }

        /// Passes the client's frames to the server's session, as if the client did not read.
        func deliverWithoutResponses() {
            loop.perform {
                server?.connection.write(ByteBuffer(repeating: 0, count: 16 << 20))
                while let bytes = client.takeOutput() { server?.received(bytes) }
            }
        }

        /// Sends a frame as it is.
        func say(_ frame: [UInt8]) {
            socket.arrivals.append(.bytes(frame))
            exchange()
        }

        func pass(_ seconds: Int) {
            for _ in 0..<seconds {
                loop.advance(by: .seconds(1))
                exchange()
            }
        }

        /// Begins a call whose request is not over.
        func call(_ headers: [(String, String)] = [], _ bytes: [UInt8]) throws -> RawStream {
            var head: HeaderList = [
                ":method": "POST", ":path": RawCaller.assign, "content-type": "application/grpc",
            ]
            for (name, value) in headers { head.add(name, value) }
            let stream = RawStream(id: try #require(client.request(head)), session: client)
            client.begin(stream)
            stream.outgoing.add(bytes)
            client.resume(stream.id)
            exchange()
            return stream
        }
    }

    @Test(
        "A call that both sides have ended is not given up beside: there may be any number of them")
    func ended() {
        let loop = Loops.manual().next()
        let near = ScriptedSocket()
        let far = ScriptedSocket()
        let rules = ServerRules(routes: RPCRoutes(), fast: FastPath(), messageBytes: 1 << 20)
        let address = PeerAddress(host: "a", port: 1, grpcPort: 1)
        let channel = ClientChannel(
            to: address, loop: loop, silence: KeepaliveSettings(), tls: .grpcClient)
        var client: RPCClientConnection?
        loop.open(near) {
            let connection = RPCClientConnection(
                $0, to: address, silence: KeepaliveSettings(), channel)
            $0.events = connection
            client = connection
        }
        loop.open(far) { $0.events = ServerConnection($0, rules: rules) }
        var frames: [UInt8] = []
        for _ in 0..<3 {
            let call = RPCClientCall(
                path: "/a/b", timeout: nil, isForwarded: false,
                request: WireParts([0, 0, 0, 0, 0]), loop: loop
            )
            let inbox = Inbox { _ in }
            call.attach(inbox, nil)
            if let client { call.begin(on: client) }
            while true {
                loop.settle()
                let asked = near.takeSent()
                let responded = far.takeSent()
                guard !asked.isEmpty || !responded.isEmpty else { break }
                var rest = asked[...]
                if rest.starts(with: Array("PRI".utf8)) { rest = rest.dropFirst(24) }
                while rest.count >= 9 {
                    let head = Array(rest.prefix(9))
                    frames.append(head[3])
                    rest = rest.dropFirst(
                        9 + Int(head[0]) << 16 + Int(head[1]) << 8 + Int(head[2]))
                }
                if !asked.isEmpty { far.arrivals.append(.bytes(asked)) }
                if !responded.isEmpty { near.arrivals.append(.bytes(responded)) }
            }
            #expect(call.inbox == nil, "it is over")
        }
        // heads and data, and nothing that ends a stream
        #expect(frames.count { $0 == 1 } == 3 && frames.count { $0 == 0 } == 3)
        #expect(frames.count { $0 == 3 } == 0)
    }

    @Test("A message that does not go on is given up after a minute")
    func stalled() throws {
        let pair = Pair()
        let message = RawCaller.framed([1, 2, 3], length: 10)
        let calls = [try pair.call([], message), try pair.call([], [])]
        pair.pass(59)
        #expect(calls.allSatisfy { $0.response.status == nil })
        pair.pass(1)
        #expect(calls.map(\.response.status) == [4, 4])
        #expect(
            calls.map(\.response.message) == [
                "timed out: received 3 of 10 bytes of a message in 60 seconds",
                "timed out: no message received in 60 seconds",
            ])
        #expect(!pair.isClosed)
    }

    @Test("A complete message whose stream stays open is timed and counted")
    func leftOpen() throws {
        let pair = Pair()
        let message = RawCaller.framed(Array(repeating: 0, count: 5000))
        let first = try pair.call([], message)
        pair.pass(60)
        #expect(
            first.response.message
                == "the request did not end within 60 seconds: close the stream after its message")
        // other connections hold the rest, each less than this one
        let others = (0..<RequestMemoryBudget.limit / 4096).map { _ in Flag() }
        for other in others.map(ObjectIdentifier.init) {
            #expect(pair.rules.room.hold(4096, of: other, on: other) {})
        }
        #expect(try pair.call([], message).response.message == RequestMemoryBudget.refusal.message)
        withExtendedLifetime(others) {}
    }

    @Test("A caller that is not admitted is refused before its request ends")
    func refusedAtTheHead() throws {
        let pair = Pair(isAdmitted: false)
        let call = try pair.call([], RawCaller.framed([1, 2, 3], length: 10))
        pair.pass(1)
        #expect(call.response.status == 7)
    }

    @Test(
        "A refused call buffers nothing while its refusal waits",
        arguments: [RawCaller.assign, "/no/method"])
    func refusedButOpen(path: String) throws {
        let pair = Pair()
        let head: HeaderList = [
            ":method": "POST", ":path": path, "content-type": "application/grpc",
        ]
        let call = RawStream(id: try #require(pair.client.request(head)), session: pair.client)
        pair.client.begin(call)
        call.outgoing.add(RawCaller.framed(Array(repeating: 0, count: 2 << 20), length: 1 << 30))
        pair.deliverWithoutResponses()
        #expect(call.outgoing.count == 0)
        #expect(pair.server?.streams[call.id]?.incoming.count == 0)
    }

    @Test("The lists of a request take limited memory, at any depth")
    func decodedSize() throws {
        let ids = MasterPb_LookupVolumeRequest.with {
            $0.volumeOrFileIds = Array(repeating: "", count: 1000)
        }.serializedBytes()
        #expect(throws: WireError.exceedsMemory(limit: 15_000)) {
            try MasterPb_LookupVolumeRequest(serializedBytes: ids, memoryLimit: 15_000)
        }
        let whole = try MasterPb_LookupVolumeRequest(serializedBytes: ids, memoryLimit: 16_000)
        #expect(whole.volumeOrFileIds.count == 1000)
    }

    @Test("A message that is too long is refused as soon as it says so")
    func tooLong() throws {
        let pair = Pair()
        let call = try pair.call([], RawCaller.framed([], length: 1 << 20 + 1))
        #expect(call.response.status == 8)
        #expect(
            call.response.message
                == "a message of 1048577 bytes to \(RawCaller.assign) exceeds the limit of 1048576 "
                + "bytes: send a smaller message")
    }

    @Test("A call ends when its caller stops waiting, and odd times are none")
    func deadlines() throws {
        let pair = Pair()
        let call = try pair.call([("grpc-timeout", "2S")], [])
        let odd = try ["99999999H", "99999999999S", "-1S", "S", "1", "1x", " 1S", ""].map {
            try pair.call([("grpc-timeout", $0)], [])
        }
        pair.pass(1)
        #expect(call.response.status == nil)
        pair.pass(1)
        #expect(call.response.status == 4)
        #expect(odd.allSatisfy { $0.response.status == nil })
    }

    @Test("Too large a head is refused, one without end costs the connection")
    func heads() throws {
        let pair = Pair()
        let call = try pair.call([("x-a", String(repeating: "y", count: 17 << 10))], [])
        #expect(call.response.status == 8)
        #expect(
            call.response.message
                == "request headers exceed 16384 bytes: send less metadata")
        #expect(try pair.call([], []).response.status == nil && !pair.isClosed)
        _ = try pair.call(Array(repeating: ("a", ""), count: 4500), [])
        #expect(pair.isClosed)
    }

    @Test("A second head is the end of its call alone")
    func secondHead() throws {
        let pair = Pair()
        let calls = [try pair.call([], []), try pair.call([], [])]
        // :method: POST
        pair.say([0, 0, 1, 1, 4, 0, 0, 0, UInt8(calls[0].id), 0x83])
        #expect(calls.map(\.response.wasReset) == [true, false] && !pair.isClosed)
    }

    @Test("Who speaks HTTP/1.1 hears of the other port")
    func otherProtocol() {
        let loop = Loops.manual().next()
        let socket = ScriptedSocket()
        loop.open(socket) {
            $0.events = HTTP2Connection($0, isServer: true, silence: KeepaliveSettings())
        }
        socket.arrivals.append(.bytes(Array("GET / HTTP/1.1\r\nHost: a\r\n\r\n".utf8)))
        loop.settle()
        let response = String(decoding: socket.takeSent(), as: UTF8.self)
        #expect(
            response.hasPrefix("HTTP/1.1 400 ") && response.contains("this port serves only gRPC"))
        #expect(socket.isClosed)
    }

    @Test("Methods that are none are named as they were called")
    func unknown() throws {
        let pair = Pair()
        for (path, message) in [
            ("/a.B/C", "a.B/C is not implemented by this server"),
            ("//a.B/C", "/a.B/C is not implemented by this server"),
            ("a.B/C", "invalid method name \"a.B/C\": expected /package.Service/Method"),
            ("", "invalid method name \"\": expected /package.Service/Method"),
        ] {
            let response = try pair.call([(":path", path)], []).response
            #expect(response.status == 12 && response.message == message)
        }
    }

    @Test(
        "Messages that are refused for their size or depth say so, others what is wrong with them")
    func unreadable() {
        func refusal(_ bytes: [UInt8], _ limit: FieldLimit? = nil) -> RPCError? {
            #expect(throws: RPCError.self) {
                _ = try MasterPb_Heartbeat(call: bytes, limit: limit)
            }
        }
        let emptyVolumes = (0..<200_000).map { $0 % 2 == 0 ? 0x4a : 0 as UInt8 }
        #expect(
            refusal(emptyVolumes)
                == RPCError(
                    code: .resourceExhausted,
                    message:
                        "a message of 200000 bytes would take more than 32 times as much memory: "
                        + "send a smaller message"))
        #expect(
            refusal([UInt8](repeating: 0x0b, count: 200))
                == RPCError(
                    code: .resourceExhausted,
                    message: "messages are nested more than 100 deep"))
        #expect(
            refusal([0x08, 1, 0x08, 1], FieldLimit(1, refusal: "one is enough"))
                == RPCError(code: .resourceExhausted, message: "one is enough"))
        #expect(
            refusal([0x10, 1, 0])
                == RPCError(
                    code: .invalidArgument,
                    message:
                        "Can't deserialize to message of type MasterPb_Heartbeat: invalid field at "
                        + "byte 2 of the message"))
    }

    @Test("Too many frames without use end the connection, and it is told why")
    func floods() throws {
        let busy = Pair()
        for _ in 0..<HTTP2Session.idleFramesPerSecond / 10 + 2 where !busy.isClosed {
            for _ in 0..<100 { busy.client.ping() }
            busy.exchange()
        }
        #expect(busy.isClosed)
        #expect(
            String(decoding: busy.heard, as: UTF8.self).contains(
                "at most 10000 pings a second"))
    }

    @Test("A request that came in parts has its place until it is answered")
    func held() throws {
        let pair = Pair(
            SmallMaster(assigned: { _ in
                try await Task.sleep(for: .seconds(600))
                return .init()
            }))
        let request = MasterPb_AssignRequest.with {
            $0.collection = String(repeating: "x", count: 300 << 10)
        }
        let message = RawCaller.framed(request.serializedBytes())
        let call = try pair.call([], Array(message.dropLast(9)))
        call.outgoing.add(Array(message.suffix(9)))
        call.finish()
        pair.client.resume(call.id)
        pair.exchange()
        let other = ObjectIdentifier(pair)
        func hasRoom() -> Bool {
            defer { pair.rules.room.release(other, on: other) }
            return pair.rules.room.hold(RequestMemoryBudget.limit - 200 << 10, of: other, on: other)
            {}
        }
        #expect(call.response.status == nil && !hasRoom())
        pair.client.reset(call.id)
        pair.exchange()
        #expect(hasRoom())
    }

    @Test("Messages without content have to be read, too, before more may come")
    func emptyMessages() {
        let released = Mutex(0)
        let inbox = Inbox { count in released.withLock { $0 += count } }
        for _ in 0..<Inbox.unreadBytes / 32 { inbox.add([]) }
        #expect(inbox.mayReopenWindow(5))
        inbox.add([])
        #expect(!inbox.mayReopenWindow(7))
        #expect(inbox.take() == [])
        #expect(released.withLock { $0 } == 7)
    }

    @Test("When requests take too much, the connection with the most loses them")
    func room() {
        final class Place {}
        let room = RequestMemoryBudget()
        let lost = Mutex<[Int]>([])
        let messages = (0..<3).map { _ in Place() }
        let connections = (0..<2).map { _ in Place() }
        func hold(_ message: Int, _ connection: Int, megabytes: Int) -> Bool {
            room.hold(
                megabytes << 20, of: ObjectIdentifier(messages[message]),
                on: ObjectIdentifier(connections[connection])
            ) { lost.withLock { $0.append(message) } }
        }
        #expect(hold(0, 0, megabytes: 100) && hold(1, 0, megabytes: 80))
        #expect(hold(2, 1, megabytes: 70) && lost.withLock { $0 }.isEmpty)
        #expect(hold(2, 1, megabytes: 100))
        #expect(lost.withLock { $0 }.sorted() == [0, 1])
        #expect(!hold(0, 0, megabytes: 120))
        for message in 0..<2 {
            room.release(ObjectIdentifier(messages[message]), on: ObjectIdentifier(connections[0]))
        }
        #expect(hold(2, 1, megabytes: 250))
    }

    @Test("A message that echoes a long request still fits into the trailers")
    func longMessage() {
        let text = Framing.percentEncoded(String(repeating: "é", count: 50_000))
        #expect(text == String(repeating: "%C3%A9", count: 1024) + "...")
    }

    @Test("Texts and times in heads")
    func framing() {
        let text = "100 % é\n%4"
        #expect(Framing.percentEncoded(text) == "100 %25 %C3%A9%0A%254")
        #expect(Framing.percentDecoded(Framing.percentEncoded(text)) == text)
        #expect(Framing.percentDecoded("%4 %zz %") == "%4 %zz %")
        for (duration, written) in [
            (Duration.milliseconds(1), "1m"), (.nanoseconds(1), "1m"), (.seconds(20), "20000m"),
            (.seconds(6 * 3600), "21600000m"), (.seconds(200_000), "3334M"),
        ] {
            #expect(Framing.timeout(duration) == written)
        }
        #expect(Framing.duration("15u") == .microseconds(15))
        #expect(Framing.duration("99999999H") == .seconds(99_999_999 * 3600))
    }
}
