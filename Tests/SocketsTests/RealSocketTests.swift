import Bytes
import Dispatch
import Glibc
import Platform
import Locks
import TestSupport
import Testing

@testable import Sockets

/// Real sockets on 127.0.0.1 and ::1.
@Suite struct RealSocketTests {
    private func dial(
        _ host: String, _ port: Int, loops: Loops, within limit: Duration = .seconds(20),
        _ use: @escaping @Sendable (Connection) -> Void
    ) async -> SocketError? {
        await withCheckedContinuation { continuation in
            let loop = loops.next()
            loop.execute {
                loop.connect(host: host, port: port, within: limit) { result in
                    switch result {
                    case .success(let connection):
                        use(connection)
                        continuation.resume(returning: nil)
                    case .failure(let error): continuation.resume(returning: error)
                    }
                }
            }
        }
    }

    /// Sends `count` bytes to an echo, closes our side, and gives what came back.
    private static func roundTrip(
        _ host: String, _ port: Int, loops: Loops, count: Int,
        connected: @escaping @Sendable () -> Void = {}
    ) async -> [UInt8] {
        await withCheckedContinuation { continuation in
            let loop = loops.next()
            loop.execute {
                loop.connect(host: host, port: port, within: .seconds(20)) { result in
                    guard let connection = try? result.get() else {
                        return continuation.resume(returning: [])
                    }
                    connected()
                    final class Echoed: ConnectionEvents {
                        var got: [UInt8] = []
                        var then: (([UInt8]) -> Void)?
                        func received(_ bytes: ByteBuffer) { got += Array(bytes.readableBytesView) }
                        func inputClosed() { finish() }
                        func closed(_ error: SocketError?) { finish() }
                        func finish() {
                            then?(got)
                            then = nil
                        }
                    }
                    let events = Echoed()
                    events.then = { [unowned connection] got in
                        connection.close()
                        continuation.resume(returning: got)
                    }
                    connection.events = events
                    connection.write(ByteBuffer(bytes: (0..<count).map { UInt8($0 & 255) }))
                    connection.closeOutput()
                }
            }
        }
    }

    @Test func manyConnectionsAreEchoedWhole() async throws {
        let loops = Loops(count: 2, name: "test")
        let seen = Mutex<Set<ObjectIdentifier>>([])
        let listener = try await Listener.start(host: "127.0.0.1", port: 0, on: loops) {
            let loop = ObjectIdentifier($0.loop)
            seen.withLock { _ = $0.insert(loop) }
            _ = Echo($0, fillCount: 100)
        }
        await withTaskGroup(of: Bool.self) { group in
            for index in 0..<100 {
                group.addTask {
                    let count = index * 997
                    let got = await Self.roundTrip(
                        "127.0.0.1", listener.port, loops: Loops.shared, count: count)
                    return got == (0..<count).map { UInt8($0 & 255) }
                }
            }
            for await isWhole in group { #expect(isWhole) }
        }
        // handed out in turn
        #expect(seen.withLock { $0.count } == 2)
        await listener.close()
        await loops.shutdown()
    }

    /// `localhost` is ::1 and 127.0.0.1 on most machines; a server listens on one of them.
    @Test(arguments: ["127.0.0.1", "::1"])
    func aNameWithTwoAddressesFindsAServerOnEither(host: String) async throws {
        guard try Names.lookUp("localhost").get().contains(host) else { return }
        let loops = Loops.shared
        let listener = try await Listener.start(host: host, port: 0, on: loops) { _ = Echo($0) }
        #expect(await Self.roundTrip("localhost", listener.port, loops: loops, count: 5).count == 5)
        await listener.close()
    }

    @Test func aSecondListenerIsRefused() async throws {
        let listener = try await Listener.start(host: "127.0.0.1", port: 0, on: .shared) { _ in }
        let error = await #expect(throws: SocketError.self) {
            _ = try await Listener.start(host: "127.0.0.1", port: listener.port, on: .shared) { _ in
            }
        }
        #expect(error?.description == "Address already in use")
        await listener.close()
    }

    @Test func ipv4ClientsOfBothFamiliesAreToldByTheirPlainAddress() async throws {
        let seen = Mutex<[String]>([])
        let listener = try await Listener.start(host: "::", port: 0, on: .shared) { connection in
            seen.withLock { $0.append("\(connection.remoteAddress) \(connection.localAddress)") }
            _ = Echo(connection)
        }
        #expect(
            await Self.roundTrip("127.0.0.1", listener.port, loops: .shared, count: 1).count == 1)
        #expect(seen.withLock { $0 } == ["127.0.0.1 127.0.0.1"])
        await listener.close()
    }

    @Test func whyThereIsNoConnectionIsSaid() async throws {
        let port = try FreePorts.pair().master
        let refused = await dial("127.0.0.1", port, loops: .shared) { $0.close() }
        #expect(refused?.description == "Connection refused")
        let unknown = await dial("no-such-host.invalid", port, loops: .shared) { $0.close() }
        #expect(unknown?.isLookupFailure == true)
    }

    /// Connections that the system has made and nobody has accepted are served at a stop.
    @Test func connectionsInTheBacklogAreAccepted() async throws {
        let loops = Loops(count: 2, name: "test")
        let dialing = Loops(count: 1, name: "clients")
        let listener = try await Listener.start(host: "127.0.0.1", port: 0, on: loops) {
            _ = Echo($0)
        }
        // the accepting loop is held up until all clients are connected
        let held = DispatchSemaphore(value: 0)
        let goOn = DispatchSemaphore(value: 0)
        loops.all[0].execute {
            held.signal()
            goOn.wait()
        }
        try await onThread { held.wait() }
        let port = listener.port
        let connected = DispatchSemaphore(value: 0)
        let all = (0..<50).map { _ in
            Task {
                await Self.roundTrip(
                    "127.0.0.1", port, loops: dialing, count: 10
                ) { connected.signal() }.count
            }
        }
        // connecting needs nobody's help but the system's
        try await onThread { for _ in 0..<50 { connected.wait() } }
        async let closed: Void = listener.close()
        goOn.signal()
        await closed
        for client in all { #expect(await client.value == 10) }
        await loops.shutdown()
        await dialing.shutdown()
    }

    /// Jobs from many threads: none is forgotten, and a sleeping loop wakes.
    @Test func noWakeUpIsLost() async {
        let loops = Loops(count: 1, name: "test")
        let loop = loops.next()
        let done = Atomic(0)
        let threads = (0..<4).map { _ in
            BackgroundThread {
                for index in 0..<20_000 {
                    loop.execute { done.wrappingAdd(1, ordering: .relaxed) }
                    // now and then the loop gets time to fall asleep
                    if index % 1000 == 0 { usleep(200) }
                }
            }
        }
        for thread in threads { thread.join() }
        await loops.shutdown()
        #expect(done.load(ordering: .relaxed) == 80_000)
    }

    @Test func tasksAndActorsRunOnTheLoop() async {
        let loop = Loops.shared.next()
        let isOnLoop = await Task(executorPreference: loop) { loop.isCurrent }.value
        #expect(isOnLoop)
    }

    /// A file by `sendfile`, behind bytes from memory.
    @Test func filesLeaveBehindWhatWasWritten() async throws {
        let directory = try TemporaryDirectory()
        let content = (0..<3_000_000).map { UInt8(truncatingIfNeeded: $0 / 3) }
        try Files.write(content, to: directory.file("content"))
        let descriptor = unsafe open(directory.file("content"), O_RDONLY)
        defer { close(descriptor) }
        let listener = try await Listener.start(host: "127.0.0.1", port: 0, on: .shared) {
            $0.write(ByteBuffer(string: "head"))
            $0.write(
                file: FileSlice(descriptor: descriptor, offset: 1, length: 2_999_999, owner: $0))
            $0.write(ByteBuffer(string: "tail"))
            _ = Echo($0)
        }
        let got = await Self.roundTrip("127.0.0.1", listener.port, loops: .shared, count: 0)
        #expect(got == Array("head".utf8) + content.dropFirst() + Array("tail".utf8))
        await listener.close()
    }
}
