import BucketMessages
import Buckets
import Bytes
import Model
import Testing

private let name = Array("object".utf8)
/// The content of twelve chunks and a short one.
private let large = (0..<400).map { UInt8(truncatingIfNeeded: $0 * 7) }

/// How many calls a gateway's requests make, and what happens to those that overlap.
@Suite(.serialized) struct TransferTests {
    @Test(arguments: [[0], [1, 2], [0, 3, 4, 12], [11, 12, 13, 14]])
    func chunksInFlightFailOutOfOrder(_ lost: [Int]) {
        BucketScript.play(catching: lost == [0] ? [.chunkDeletedInFlight] : []) { run in
            let keys = Box<[NeedleKey]>([])
            let put = try run.start(isPlanted: true) { client in
                // An earlier write is given up later, after its successors have ended.
                client.request.losesWrite = { key in
                    if !keys.value.contains(key) { keys.value.append(key) }
                    let number = keys.value.prefix { $0 != key }.count
                    return lost.contains(number) ? (20 - number) * 10 * millisecond : nil
                }
                try await client.put(name, content: large)
            }
            try run.expect(put, toEndAs: nil)
            try run.world.expect(put.client.request.mostCallsAtOnce >= 4, "overlapping writes")
            try run.world.expect(
                keys.value.count == 13 + lost.count, "one more id for each failure")
            try run.world.run(for: second)
            for _ in 0..<4 { try run.perform { try await $0.get(name) } }
            run.site.checker.checkSwept(BucketRun.buckets[0])
            try run.world.expect(put.client.request.gateway.hasAllLoansBack, "no lasting loan")
        }
    }

    @Test func aPutWhoseClientFailsLeavesNoChunkBehind() {
        BucketScript.play { run in
            let put = try run.start { client in
                _ = try await BucketObject(name, in: client.bucket).put(
                    BrokenSource(after: 7), metadata: ObjectMetadata()
                ) { _ in }
            }
            try run.expect(put, toEndAs: .tooSlow)
            try run.world.run(for: second)
            run.site.checker.checkSwept(BucketRun.buckets[0])
            try run.world.expect(put.client.request.gateway.hasAllLoansBack, "no lasting loan")
        }
    }

    @Test func aDownloadReadsOneChunkAhead() {
        BucketScript.play { run in
            try run.perform { try await $0.put(name, content: large) }
            let get = try run.start { client in
                let reader = try await BucketObject(name, in: client.bucket).get {
                    0..<$0.contentSize
                }
                for _ in 0..<3 { _ = try await reader.next() }
            }
            try run.expect(get, toEndAs: nil)
            try run.world.expect(get.client.request.calls == 1 + 4, "the record and four chunks")
            try run.world.expect(get.client.request.gateway.hasAllLoansBack, "no lasting loan")
        }
    }

    @Test func aSmallGetIsOneCallAndASmallPutTwo() {
        BucketScript.play(replication: 2) { run in
            let counts = Box<[Int]>([])
            try run.perform { client in
                try await client.put(Array("first".utf8), content: [1])
                let steps: [BucketScript.Work] = [
                    { try await $0.put(name, content: [2]) }, { try await $0.get(name) },
                ]
                for step in steps {
                    let next = run.client()
                    try await step(next)
                    counts.value.append(next.request.calls)
                }
            }
            try run.world.expect(counts.value == [2, 1], "other counts than \(counts.value)")
        }
    }

    @Test func aPutWithoutAReadReplacesAnObjectAndFindsARecreatedBucket() {
        BucketScript.play(replication: 0) { run in
            try run.perform { try await $0.put(name, content: [1]) }
            try run.perform { try await $0.put(name, content: [2]) }
            try run.perform { try await $0.get(name) }
            try run.world.run(for: 100 * millisecond)
            run.site.checker.checkSwept(BucketRun.buckets[0])
            try run.perform { try await $0.delete(name) }
            let other = SimulatedGateway(run.site, node: 7, sweepWait: .seconds(180))
            try run.perform { _ in
                try await BucketLife(GatewayClient(other, BucketRun.buckets[0]).bucket).delete()
                try await BucketLife(GatewayClient(other, BucketRun.buckets[0]).bucket).create()
            }
            try run.perform { try await $0.put(name, content: [3]) }
            try run.perform { try await $0.get(name) }
        }
    }

    @Test func aBatchDeleteIsOneChange() {
        BucketScript.play { run in
            let names = (0..<20).map { Array("\($0)".utf8) }
            for name in names.dropLast() { try run.perform { try await $0.put(name) } }
            let gateway = SimulatedGateway(run.site, node: 7, sweepWait: .seconds(180))
            let client = GatewayClient(gateway, BucketRun.buckets[0])
            let changes = Box(0)
            client.request.holdsBefore = { operation in
                if case .change(RecordKey.objects, _, _) = operation { changes.value += 1 }
                return false
            }
            try run.world.finish { try await client.deleteAll(names.map { ($0, nil) }) }
            try run.world.expect(changes.value == 0, "the changes")
            try run.perform { try await $0.list() }
            try run.world.run(for: second)
            run.site.checker.checkSwept(BucketRun.buckets[0])
        }
    }

    @Test(arguments: [false, true]) func aSweepExpectsTheChunksOfABatchOnlyIfItsGatewayDies(
        dies: Bool
    ) {
        BucketScript.play(replication: 0) { run in
            let names = (0..<10).map { Array("\($0)".utf8) }
            for name in names { try run.perform { try await $0.put(name, content: large) } }
            let gateway = SimulatedGateway(run.site, node: 7, sweepWait: .seconds(180))
            let client = GatewayClient(gateway, BucketRun.buckets[0])
            client.request.holdsAfter = { operation in
                if case .remove = operation, dies { gateway.isAlive = false }
                return false
            }
            try run.world.outcome(
                of: run.world.start { try await client.deleteAll(names.map { ($0, nil) }) })
            try run.world.run(for: 5 * second)
            try run.world.finish {
                await gateway.cache.storeLeftovers(in: client.request)
            }
            // A note counts once no request can be running for it.
            try run.world.run(for: 60 * second)
            let bucket = run.client().bucket
            let isDue = try run.world.finish {
                try await SweepRecord(of: bucket).claim(every: .seconds(1 << 30))
            }
            let swept = try run.world.finish { try await Sweep(bucket).finish(isForced: false) }
            try run.world.expect(isDue == dies, "an early sweep only after the crash")
            try run.world.expect(swept == (dies ? 130 : 0), "another number than \(swept)")
        }
    }

    @Test(arguments: [false, true]) func anInterruptedDeleteSucceedsOnceItsNameIsAbsent(
        isBatch: Bool
    ) {
        BucketScript.play { run in
            try run.perform { try await $0.put(name) }
            let release = run.holdReplication()
            let delete = try run.start {
                try await isBatch ? $0.deleteAll([(name, nil)]) : $0.delete(name)
            }
            try run.perform(avoiding: 0) { try await $0.delete(name) }
            release()
            try run.expect(delete, toEndAs: nil)
        }
    }

    @Test(arguments: [false, true]) func anInterruptedDeleteSparesALaterPut(isBatch: Bool) {
        BucketScript.play { run in
            try run.perform { try await $0.put(name) }
            let release = run.holdReplication()
            let delete = try run.start {
                try await isBatch ? $0.deleteAll([(name, nil)]) : $0.delete(name)
            }
            try run.perform(avoiding: 0) { try await $0.put(name) }
            release()
            try run.expect(delete, toEndAs: .unknown)
            let version = try run.world.finish { try await run.client().get(name) }
            try run.world.expect(version == 2, "the later put")
        }
    }

    @Test func anInterruptedRemovalIsUnknown() {
        BucketScript.play(catching: [.unknownRemovalAsDeleted]) { run in
            try run.perform { try await $0.put(name) }
            let release = run.holdReplication()
            let delete = try run.start(isPlanted: true) { try await $0.deleteAll([(name, 1)]) }
            try run.perform(avoiding: 0) { try await $0.delete(name, if: 1) }
            release()
            try run.expect(delete, toEndAs: .unknown)
        }
    }
}

/// A client that stops sending after some chunks.
private final class BrokenSource: ObjectSource {
    let length = UInt64(large.count)
    private var chunksLeft: Int

    init(after chunks: Int) { chunksLeft = chunks }

    func read(_ count: Int) throws -> ByteBuffer {
        guard chunksLeft > 0 else { throw BucketError(.tooSlow, "the client has stopped") }
        chunksLeft -= 1
        return ByteBuffer(bytes: large.prefix(count))
    }

    func verify(md5: [UInt8]) -> StoredChecksum? { nil }
}
