import BucketMessages
import Bytes
import Locks
import Model
import Sockets
import Testing

@testable import Gateway

/// How long a gateway waits for the volume server in its own process.
@Suite(.timeLimit(.minutes(1))) struct NeighborTests {
    /// A server whose calls wait until the test lets them go on.
    private final class Server: Sendable {
        let obstacle = Mutex<String?>(nil)
        /// The longest wait about which the neighbor has asked.
        let longestWait = Mutex(Duration.zero)
        let isStuck = Mutex(true)

        var neighbor: Neighbor {
            Neighbor(
                url: "here:8080",
                perform: { [self] _, _ in
                    while isStuck.withLock({ $0 }) { try? await Task.sleep(for: .milliseconds(5)) }
                    var reply = HostReply()
                    reply.keys = [7]
                    return reply
                }, answerAtOnce: { _ in nil },
                reasonToGiveUp: { [self] wait in
                    longestWait.withLock { $0 = max($0, wait) }
                    return obstacle.withLock { $0 }
                })
        }
    }

    private static let write = HostRequest.Operation.writeFile(1, cookie: 1, ByteBuffer())

    private let server = Server()

    private func send(_ operation: HostRequest.Operation, to neighbor: Neighbor, hasOthers: Bool)
        async throws -> HostReply
    {
        let request = HostRequest(operation, in: 1, of: try #require(BucketName("photos")))
        return try await neighbor.send(
            request, on: Loops.shared.next(), timeout: .milliseconds(10), hasOthers: hasOthers)
    }

    @Test func aReadThatAnotherServerCanServeTimesOut() async throws {
        defer { server.isStuck.withLock { $0 = false } }
        let neighbor = server.neighbor
        for _ in 0..<2 {
            let error = await #expect(throws: BucketError.self) {
                try await send(.read(1), to: neighbor, hasOthers: true)
            }
            #expect(error?.kind == .unknown)
            #expect(error?.description.hasPrefix("here:8080: timed out") == true)
            // The timer stops while there is no call, and the next one has to start it again.
            try await Task.sleep(for: .milliseconds(600))
        }
    }

    @Test(arguments: [false, true]) func otherCallsOutlastTheTimeout(isWrite: Bool) async throws {
        async let reply = send(
            isWrite ? Self.write : .read(1), to: server.neighbor, hasOthers: isWrite)
        while server.longestWait.withLock({ $0 }) < .milliseconds(100) {
            try await Task.sleep(for: .milliseconds(5))
        }
        server.isStuck.withLock { $0 = false }
        #expect(try await reply.keys == [7])
    }

    @Test func theServerCanGiveUpAWrite() async throws {
        defer { server.isStuck.withLock { $0 = false } }
        server.obstacle.withLock { $0 = "the disk hangs" }
        await #expect(throws: BucketError(.unknown, "here:8080: the disk hangs")) {
            try await send(Self.write, to: server.neighbor, hasOthers: false)
        }
    }
}
