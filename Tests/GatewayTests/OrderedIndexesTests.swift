import BucketMessages
import Locks
import Model
import Needles
import Platform
import Testing

@testable import BucketStorage

/// The closing and reopening of ordered indexes.
@Suite(.timeLimit(.minutes(2))) struct OrderedIndexesTests {
    private static let openLimit = 16
    private static let idleSeconds = 5

    @Test func `an idle index is closed, and one that is being listed stays open`() async throws {
        try await IndexServer.run(buckets: 2) { server async throws in
            #expect(try await server.list(1) == ["a"])
            for _ in 0...Self.idleSeconds {
                #expect(try await server.list(2) == ["a"])
                await server.wait(seconds: 1)
            }
            #expect(server.openIndexes == 1)
            await server.wait(seconds: Self.idleSeconds)
            #expect(server.openIndexes == 0)
        }
    }

    @Test func `listing many buckets keeps few indexes open`() async throws {
        try await IndexServer.run(buckets: 40) { server in
            for id: VolumeID in 1...40 { #expect(try await server.list(id) == ["a"]) }
            #expect(server.openIndexes == Self.openLimit)
            // These listings close each other's indexes.
            try await withThrowingTaskGroup { group in
                for first: VolumeID in [0, 10, 20, 30] {
                    group.addTask { () async throws in
                        for step: VolumeID in 0..<120 {
                            #expect(try await server.list(1 + (first + step) % 40) == ["a"])
                        }
                    }
                }
                try await group.waitForAll()
            }
            #expect(server.openIndexes <= Self.openLimit + 4)
        }
    }

    @Test func `the maintenance keeps few indexes open, and reopens none without need`()
        async throws
    {
        try await IndexServer.run(buckets: 18) { server in
            let volumes = try (1...18).map(server.volume)
            for volume in volumes {
                _ = try await volume.put([UInt8](repeating: 1, count: 1 << 20), at: 1, cookie: 7)
            }
            await server.indexes.maintain(volumes)
            #expect(server.openIndexes == Self.openLimit)
            await server.wait(seconds: Self.idleSeconds + 1)
            await server.indexes.maintain(volumes)
            #expect(server.openIndexes == 0)
        }
    }

    @Test func `a reopened index follows the new changes without a comparison`() async throws {
        try await IndexServer.run(buckets: 1) { server in
            func work(toList names: [String]) async throws -> Int {
                server.environment.lookups.withLock { $0 = 0 }
                #expect(try await server.list(1) == names)
                return server.environment.lookups.withLock { $0 }
            }
            let comparing = try await work(toList: ["a"])
            try await server.put("b", in: 1)
            let following = try await work(toList: ["a", "b"])
            #expect(following < comparing)
            await server.wait(seconds: Self.idleSeconds + 1)
            #expect(server.openIndexes == 0)
            try await server.put("c", in: 1)
            #expect(try await work(toList: ["a", "b", "c"]) == following)
        }
    }

    @Test func `a listing after a change writes nothing`() async throws {
        try await IndexServer.run(buckets: 1) { server in
            #expect(try await server.list(1) == ["a"])
            let path = try server.volume(1).orderedIndexPaths.index
            let before = try PosixDisk().readFile(path)
            try await server.put("b", in: 1)
            _ = try await server.volume(1).removeValue(
                at: RecordKey.object(Array("a".utf8)), cookie: RecordKey.cookie)
            #expect(try await server.list(1) == ["b"])
            await server.wait(seconds: Self.idleSeconds + 1)
            #expect(try await server.list(1) == ["b"])
            #expect(try PosixDisk().readFile(path) == before)
        }
    }

    @Test(arguments: [false, true], [false, true])
    func `an index that was deleted or replaced is not trusted when it is reopened`(
        isReplaced: Bool, whileOpen: Bool
    ) async throws {
        try await IndexServer.run(buckets: 2) { server in
            let paths = try (1...2).map { try server.volume($0).orderedIndexPaths.index }
            try await server.put("other", in: 2)
            for id: VolumeID in 1...2 { _ = try await server.list(id) }
            if !whileOpen { await server.wait(seconds: Self.idleSeconds + 1) }
            try PosixDisk().remove(paths[0])
            if isReplaced { try PosixDisk().rename(paths[1], to: paths[0]) }
            try await server.put("b", in: 1)
            #expect(try await server.list(1) == ["a", "b"])
            await server.wait(seconds: Self.idleSeconds + 1)
            #expect(server.openIndexes == 0)
            #expect(try await server.list(1) == ["a", "b"])
        }
    }

    @Test(arguments: [false, true])
    func `a listing that waits for its disk outlasts the idle time`(hasChange: Bool) async throws {
        try await IndexServer.run(buckets: 1) { server in
            _ = try await server.list(1)
            if hasChange { try await server.put("b", in: 1) }
            server.environment.beforeWork.withLock {
                $0 = { await server.wait(seconds: 2 * Self.idleSeconds) }
            }
            #expect(try await server.list(1) == (hasChange ? ["a", "b"] : ["a"]))
        }
    }
}
