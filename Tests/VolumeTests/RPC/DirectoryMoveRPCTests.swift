import Model
import Needles
import PeerCalls
import RPC
import ReplicaControl
import Synchronization
import Testing

@testable import Volume

@Suite(.timeLimit(.minutes(2))) struct DirectoryMoveRPCTests {
    private func run(_ body: (ShardFixture) async throws -> Void) async throws {
        try await ShardFixture.run(
            {
                $0.store.directories.append(
                    .init(path: $0.store.directories[0].path + "/second", maxVolumes: 8))
            },
            body)
    }

    /// Moves volume 3 to the other directory of server 0.
    @discardableResult
    private func move(_ fixture: ShardFixture, epoch: Epoch = 1) async throws -> ReplicaStatus {
        let cluster = fixture.cluster
        let ids = cluster[0].service.store.directoryIDs
        let from = try cluster.volume(0).directory
        let directive = Directive(
            volume: 3, openID: try cluster.status(0).openID, epoch: epoch,
            action: .moveToDirectory(DirectoryID(ids[1 - from])))
        let reply = try await fixture.peer(0).perform([directive], timeout: .seconds(60))[0].get()
        let reported = try #require(cluster[0].service.makeReport().statuses[3])
        #expect(reported.openID == reply.status.openID && reported.openID != directive.openID)
        #expect(reported.movedFrom == DirectoryID(ids[from]).bits)
        #expect(try cluster.volume(0).directory == 1 - from)
        return reported
    }

    @Test("No request fails while the only replica moves back and forth", arguments: [false, true])
    func single(isThin: Bool) async throws {
        try await run { fixture in
            let content = try await fixture.put("3,01637037d6", bytes: 20_000)
            if isThin { try await fixture.encode() }
            let server = fixture.cluster[0]
            let isDone = Atomic(false)
            let write = { @Sendable (first: NeedleKey) async throws in
                var paths: [String] = []
                repeat {
                    let path = "/\(FileID(volume: 3, key: first + UInt64(paths.count), cookie: 1))"
                    try #require(await server.post(path, Array(path.utf8)).status == 201)
                    try #require(await server.send("GET", "/3,01637037d6").body == content)
                    paths.append(path)
                } while !isDone.load(ordering: .relaxed)
                for path in paths {
                    #expect(try await server.send("GET", path).body == Array(path.utf8))
                }
            }
            try await withThrowingTaskGroup(of: Void.self) { group in
                defer { isDone.store(true, ordering: .relaxed) }
                for number in NeedleKey(1)...4 { group.addTask { try await write(number << 20) } }
                for _ in 1...9 { try await move(fixture) }
                isDone.store(true, ordering: .relaxed)
                try await group.waitForAll()
            }
            #expect(server.service.store.missingVolumes.isEmpty)
        }
    }

    @Test("A member moves only in its epoch, and its writes then wait for the leader")
    func member() async throws {
        try await run { fixture in
            try await fixture.cluster.activate([0], 2, mode: .epochs)
            let error = await #expect(throws: StepError.self) { try await move(fixture, epoch: 1) }
            #expect(error?.kind == .stale)
            let stored = try fixture.cluster.status(0).storedEpoch
            let status = try await move(fixture, epoch: 2)
            #expect(status.phase == .inactive && status.storedEpoch == stored)
            let server = fixture.cluster[0]
            async let code = server.post("/3,01637037d6", [1]).status
            try await fixture.cluster.activate([0], 3, mode: .epochs)
            #expect(try await code == 201)
        }
    }
}
