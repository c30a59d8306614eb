import BucketMessages
import Buckets
import Model
import Testing

@testable import Needles

private let name = Array("object".utf8)
private let part = Array("part".utf8)
/// The content of more chunks than a sweep deletes without an explanation.
private let large = (0..<32 * 200).map { UInt8(truncatingIfNeeded: $0 / 7) }

/// Requests whose gateway dies halfway, and those that meet a step which is unfinished.
@Suite(.serialized) struct InterruptionTests {
    // MARK: Completions

    @Test(arguments: [false, true]) func aCompletionCanBeRepeatedAfterEachCall(overwrites: Bool) {
        BucketScript.play(replication: 0) { run in
            var calls = 0
            var hasDied = true
            while hasDied {
                calls += 1
                if overwrites { try run.perform { try await $0.put(name) } }
                let id = try run.uploadPart(part)
                hasDied = try run.crash(afterCalls: calls) {
                    try await $0.complete(id, of: name, parts: [part])
                }
                try run.perform { try await $0.complete(id, of: name, parts: [part]) }
                try run.perform { client in
                    let object = BucketObject(name, in: client.bucket)
                    let metadata = try await object.head().metadata
                    try run.world.expect(metadata.tags == "a=b", "the upload's tags")
                    try await client.get(name)
                }
                try run.perform { try await $0.delete(name) }
                try run.expect(
                    run.start { try await $0.complete(id, of: name, parts: [part]) },
                    toEndAs: .noUpload, or: .invalidPart)
            }
            try run.world.expect(calls > 6, "more calls than \(calls)")
            try run.sweepUnforced()
        }
    }

    @Test func aRepeatedCompletionSharesNoChunkWithTheFirst() {
        BucketScript.play(catching: [.resumedWithoutCopy]) { run in
            let id = try run.uploadPart(part)
            let first = try run.start(before: { $0.installs(.object) }) {
                try await $0.complete(id, of: name, parts: [part])
            }
            try run.perform(isPlanted: true) { try await $0.complete(id, of: name, parts: [part]) }
            try run.perform { try await $0.delete(name) }
            try run.expect(first, toEndAs: nil)
            try run.perform { try await $0.get(name) }
        }
    }

    @Test func aCompletionThatTheClusterRefusesKeepsItsParts() {
        BucketScript.play(replication: 0) { run in
            let id = try run.uploadPart(part)
            let holder = run.world.machines[run.world.holders(of: 1)[0]].address.http
            let first = try run.start(after: { $0.installs(.closedUpload) }) {
                try await $0.complete(id, of: name, parts: [part])
            }
            first.client.request.avoided = holder
            first.client.request.holdsAfter = nil
            try run.world.run { first.result.value != nil }
            first.client.request.avoided = nil
            try run.expect(first, toEndAs: .unavailable)
            try run.world.run(for: 5 * second)
            try run.perform { try await $0.complete(id, of: name, parts: [part]) }
            try run.perform { try await $0.get(name) }
        }
    }

    // MARK: Sweeps

    enum Request: CaseIterable { case put, part, delete, overwrite, abort, undelete }

    @Test(arguments: Request.allCases) func aSweepNeedsNoOperatorAfterACrash(in request: Request) {
        BucketScript.play(replication: 0, catching: request == .put ? [.noNotes] : []) { run in
            let id =
                try request == .abort ? run.uploadPart(large) : run.beginUpload(of: name)
            if [.delete, .overwrite, .undelete].contains(request) {
                try run.perform { try await $0.put(name, content: large) }
            }
            if request == .undelete { try run.perform { try await $0.delete(name) } }
            try run.world.run(for: 5 * second)
            try run.perform { await $0.request.gateway.cache.storeLeftovers(in: $0.request) }
            let writes = Box(0)
            try run.crash { operation in
                if case .deleteFiles = operation { return true }
                if operation.isFileWrite { writes.value += 1 }
                return writes.value > 150
            } in: { client in
                switch request {
                case .put: try await client.put(name, content: large)
                case .part:
                    _ = try await client.upload(id, of: name).put(part: 1, MemorySource(large))
                case .delete: try await client.delete(name)
                case .overwrite: try await client.put(name, content: [1])
                case .abort: try await client.upload(id, of: name).abort()
                case .undelete: try await client.undelete(name, as: 1)
                }
            }
            let count = try run.sweepUnforced()
            try run.world.expect(count > 130 || run.site.plant != nil, "more chunks than \(count)")
        }
    }

    /// The notes of a put that has ended, and those of another that has crashed, explain no other chunk.
    @Test func aSweepStillRefusesAfterALossOfNames() {
        BucketScript.play(replication: 0) { run in
            try run.perform {
                _ = try await BucketObject(name, in: $0.bucket).put(
                    MemorySource(large), metadata: ObjectMetadata()
                ) { _ in }
            }
            try run.perform { await $0.request.gateway.cache.storeLeftovers(in: $0.request) }
            try run.crash(afterCalls: 190) { try await $0.put([1], content: large) }
            try run.world.volume(1, on: run.world.holders(of: 1)[0])
                .reconcile([.delete(RecordKey.object(name))])
            for _ in 0..<2 {
                let sweep = try run.start { _ = try await Sweep($0.bucket).finish(isForced: false) }
                guard
                    case .failure(let error as BucketError) = try run.world.outcome(
                        of: sweep.result)
                else { return try run.world.expect(false, "a refusal") }
                try run.world.expect(
                    error.finding == .sweepWaiting && error.description.hasPrefix("200 of"),
                    "another refusal than \(error)")
            }
        }
    }

    // MARK: Buckets

    @Test func aRequestBesideACreationIsAskedToTryAgain() {
        BucketScript.play { run in
            try run.perform { try await BucketLife($0.bucket).delete() }
            let creation = try run.start(before: { $0.installs(.descriptor) }) {
                try await BucketLife($0.bucket).create()
            }
            let requests: [BucketScript.Work] = [
                { try await $0.put(name) }, { try await $0.list() }, { try await $0.delete(name) },
                { _ = try await BucketLife($0.bucket).creationTime() },
            ]
            for request in requests { try run.expect(run.start(request), toEndAs: .notCurrent) }
            try run.expect(creation, toEndAs: nil)
            for request in requests { try run.perform(request) }
        }
    }

    @Test func aCreationOutlastsTheDeletionOfTheBucketThatItHasFound() {
        BucketScript.play { run in
            let creation = try run.start(before: { $0.installs(.descriptor) }) {
                try await BucketLife($0.bucket).create()
            }
            try run.perform { try await BucketLife($0.bucket).delete() }
            try run.expect(creation, toEndAs: nil)
            try run.perform { try await $0.put(name) }
        }
    }
}

extension BucketScript {
    /// Begins an upload with tags, and stores its only part.
    fileprivate func uploadPart(_ content: [UInt8]) throws -> UploadID {
        let bucket = client().bucket
        return try world.finish {
            let upload = try await MultipartUpload.begin(
                BucketObject(name, in: bucket), metadata: ObjectMetadata(tags: "a=b"))
            _ = try await upload.put(part: 1, MemorySource(content))
            return upload.id
        }
    }

    /// Runs a request at a gateway that dies before the first call that `isFatal`; returns whether it has.
    @discardableResult
    fileprivate func crash(
        when isFatal: @escaping GatewayRequest.Selection, in work: @escaping Work
    )
        throws -> Bool
    {
        let gateway = SimulatedGateway(site, node: 7, sweepWait: .seconds(180))
        let client = GatewayClient(gateway, BucketRun.buckets[0])
        client.request.planter = site.plant.map(BucketPlanter.init)
        client.request.holdsBefore = { operation in
            if isFatal(operation) { gateway.isAlive = false }
            return false
        }
        try world.outcome(of: world.start { try await work(client) })
        try world.run(for: second)
        return !gateway.isAlive
    }

    @discardableResult
    fileprivate func crash(afterCalls limit: Int, _ work: @escaping Work) throws -> Bool {
        var calls = 0
        return try crash(
            when: { _ in
                calls += 1
                return calls > limit
            }, in: work)
    }

    /// Sweeps as a gateway does by itself, after which no unused chunk may be left.
    @discardableResult
    fileprivate func sweepUnforced() throws -> Int {
        let bucket = client().bucket
        let count = try? world.finish { try await Sweep(bucket).finish(isForced: false) }
        site.checker.checkSwept(BucketRun.buckets[0])
        return count ?? 0
    }

    fileprivate func expect(
        _ running: Running, toEndAs kind: BucketError.Kind, or other: BucketError.Kind
    ) throws {
        let found = try finish(running)
        try world.expect(
            found == kind || found == other, "another result than \(found?.rawValue ?? "success")")
    }
}
