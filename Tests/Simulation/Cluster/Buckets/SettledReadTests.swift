import BucketMessages
import Buckets
import Model
import Testing

@testable import Needles

private let name = Array("object".utf8)

/// Reads of names beside changes that have reached only some members.
@Suite(.serialized) struct SettledReadTests {
    enum Read: CaseIterable { case get, getAtOnce, list }

    @Test(arguments: Read.allCases) func aCoordinatorShowsNoChangeThatIsUndone(by read: Read) {
        BucketScript.play(replication: 2, catching: [.unsettledRead]) { run in
            try run.perform { try await $0.put(name) }
            _ = run.holdReplication()
            _ = try run.start { try await read == .get ? $0.delete(name) : $0.put(name) }
            let reader = try run.start { client in
                switch read {
                case .get: try await client.get(name)
                case .getAtOnce: _ = client.getAtOnce(name, beside: run.world.machines[0].server)
                case .list: try await client.list()
                }
            }
            run.world.machines[0].crash()
            try run.expect(reader, toEndAs: nil)
            try run.expectVersion(1)
        }
    }

    @Test func anotherMemberShowsNoChangeThatIsUndone() {
        BucketScript.play(replication: 2, catching: [.noBarrier]) { run in
            let world = run.world
            try run.perform { try await $0.put(name) }
            world.network.separate([0], from: [2], until: world.now + second)
            _ = try run.start { try await $0.delete(name) }
            try world.expect(
                world.machines[1].server?.volumes[1]?.isLive(RecordKey.object(name)) == false,
                "the delete on the second member")
            let reader = try run.start(avoiding: 0) { try await $0.get(name) }
            // The member that lacks the delete is the only witness afterwards.
            for machine in world.machines[0...1] { machine.crash() }
            for machine in world.machines[0...1] { machine.start() }
            try run.expect(reader, toEndAs: nil)
            try world.waitForOrder(1)
            try run.expectVersion(1)
        }
    }

    @Test func aListingOfPartsShowsNoneThatIsUndone() {
        BucketScript.play(replication: 2) { run in
            let id = try run.beginUpload(of: name)
            _ = run.holdReplication()
            _ = try run.start {
                _ = try await $0.upload(id, of: name).put(part: 1, MemorySource(name))
            }
            let count = Box(-1)
            let reader = try run.start {
                count.value = try await $0.upload(id, of: name).parts().count
            }
            run.world.machines[0].crash()
            try run.expect(reader, toEndAs: nil)
            try run.world.expect(count.value == 0, "no part")
        }
    }

    @Test func aMemberLearnsUnaskedThatAChangeIsSettled() {
        BucketScript.play(replication: 2) { run in
            try run.perform { try await $0.put(name) }
            try run.world.run(for: second)
            run.world.elect(after: 600 * second)
            run.world.machines[0].crash()
            try run.expectVersion(1)
            try run.perform { try await $0.list() }
        }
    }

    @Test func anUndecidedChangeStopsOnlyTheReadsOfItsName() {
        BucketScript.play(machines: 2) { run in
            let other = Array("other".utf8)
            try run.perform { try await $0.put(other) }
            try run.perform { try await $0.put(name) }
            run.world.machines[1].crash()
            try run.expect(run.start { try await $0.delete(name) }, toEndAs: .unknown)
            try run.expect(run.start { try await $0.get(name) }, toEndAs: .notCurrent)
            try run.expect(run.start { try await $0.list() }, toEndAs: .notCurrent)
            try run.perform { client in
                try await client.get(other)
                var query = ListQuery()
                query.prefix = other
                _ = try await client.bucket.list(query)
            }
            run.world.machines[1].start()
            try run.world.waitForOrder(1)
            try run.perform { try await $0.get(name) }
        }
    }

    @Test func theCheckerRefusesAReadThatALaterOneContradicts() {
        let history = NameHistory()
        history.changes = [
            .init(expected: nil, new: 1, began: 0), .init(expected: nil, new: 0, began: 2),
        ]
        history.changes[0].end(.acknowledged, at: 1)
        history.reads = [.init(version: 1, span: 3...4), .init(version: 0, span: 5...6)]
        #expect(history.areReadsLinearizable)
        history.reads.append(.init(version: 1, span: 7...8))
        #expect(!history.areReadsLinearizable)
    }
}

extension BucketScript {
    fileprivate func expectVersion(_ version: NameHistory.Version, line: Int = #line) throws {
        let found = try world.finish { try await self.client().get(name) }
        try world.expect(found == version, "version \(version), not \(found)", line: line)
    }
}
