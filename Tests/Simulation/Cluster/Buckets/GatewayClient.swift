import BucketMessages
import Buckets
import Bytes
import Digests
import Model
import ReplicaControl

/// One request of an S3 client, whose result goes to the ``BucketChecker``.
struct GatewayClient: Sendable {
    typealias Version = NameHistory.Version

    private struct ConditionFailed: Error {}

    let request: GatewayRequest
    let bucket: BucketHandle
    /// The role in a mirror that the site had when the request began.
    private let role: SiteState?
    /// What the site had promised then about the age of its answers, unless it was the primary.
    private let promise: SimulatedSite.ReadPromise?

    init(_ gateway: SimulatedGateway, _ name: BucketName) {
        request = GatewayRequest(gateway)
        bucket = request.bucket(name)
        role = gateway.site.world.site?.state
        promise = gateway.site.world.site?.readPromise
    }

    private var world: World { request.gateway.site.world }
    private var checker: BucketChecker { request.gateway.site.clientChecker }

    private func history(_ name: [UInt8]) -> NameHistory {
        checker.history(of: .init(bucket: bucket.name, name: name))
    }
    private func version(_ etag: ETag?) -> Version {
        etag.map { checker.versions["\($0)"] ?? -1 } ?? 0
    }

    func newBytes() -> [UInt8] {
        Array(
            String(
                repeating: "\(world.site?.name ?? "")\(world.nextNumber());",
                count: world.pick(1...(world.chance(25) ? 25 : 4))
            ).utf8)
    }

    private func register(_ content: [UInt8], as etag: ETag) -> Version {
        if let known = checker.versions["\(etag)"] { return known }
        checker.contents.append(content)
        checker.versions["\(etag)"] = checker.contents.count
        return checker.contents.count
    }

    // MARK: Changes

    private func change(
        _ name: [UInt8], from expected: Version?, to new: Version,
        _ body: (ObjectCondition) async throws -> Void
    )
        async throws
    {
        let change = begin(name, from: expected, to: new)
        do {
            try await body { try require(expected, of: $0) }
            end(change, of: name, .success(()))
        } catch {
            end(change, of: name, .failure(error))
            throw error
        }
    }

    private func require(_ expected: Version?, of record: NameRecord?) throws {
        if let expected, expected != version(record?.etag) { throw ConditionFailed() }
    }

    private func begin(_ name: [UInt8], from expected: Version?, to new: Version)
        -> NameHistory.Change
    {
        let change = NameHistory.Change(expected: expected, new: new, began: world.now)
        history(name).changes.append(change)
        return change
    }

    private func end(
        _ change: NameHistory.Change, of name: [UInt8], _ result: Result<Void, any Error>
    ) {
        if case .failure(let error) = result {
            let kind = (error as? BucketError)?.kind
            change.end(
                kind == nil ? .conditionFailed : kind == .unknown ? .unknown : .refused,
                at: world.now)
        } else {
            change.end(.acknowledged, at: world.now)
        }
        world.coverage.count("changes of names: \(change.outcome)")
        world.tell("\(bucket.name) \(String(RecordKey.object(name), radix: 16)): \(change)")
    }

    func put(_ name: [UInt8], if expected: Version? = nil, content: [UInt8]? = nil) async throws {
        let content = content ?? newBytes()
        try await change(
            name, from: expected,
            to: register(content, as: ETag(md5: HashFunction.md5.digest(content)))
        ) {
            _ = try await BucketObject(name, in: bucket).put(
                MemorySource(content), metadata: ObjectMetadata(), isUnconditional: expected == nil,
                if: $0)
        }
    }

    /// Sends a batch delete, and throws the first error of its names.
    func deleteAll(_ names: [(name: [UInt8], expected: Version?)]) async throws {
        let changes = names.map { begin($0.name, from: $0.expected, to: 0) }
        let results = await BatchDelete(in: bucket).run(
            names.map { name, expected in
                .success(BatchDelete.Item(name) { try require(expected, of: $0) })
            })
        for index in names.indices { end(changes[index], of: names[index].name, results[index]) }
        world.coverage.count("batch deletes")
        for result in results { try result.get() }
    }

    func delete(_ name: [UInt8], if expected: Version? = nil) async throws {
        try await change(name, from: expected, to: 0) {
            try await BucketObject(name, in: bucket).delete(if: $0)
        }
    }

    func copy(_ name: [UInt8], from source: [UInt8]) async throws {
        let object = BucketObject(name, in: bucket)
        guard name != source else {
            _ = try await object.setMetadata({ _ in ObjectMetadata() }, if: { _ in })
            return
        }
        let reader = try await BucketObject(source, in: bucket).get { 0..<$0.contentSize }
        let content = checker.contents[version(reader.record.etag) - 1]
        try await change(
            name, from: nil, to: register(content, as: ETag(md5: HashFunction.md5.digest(content)))
        ) {
            _ = try await object.put(reader, metadata: ObjectMetadata(), if: $0)
        }
    }

    func upload(_ id: UploadID, of name: [UInt8]) -> MultipartUpload {
        MultipartUpload(id, of: BucketObject(name, in: bucket))
    }

    func complete(_ id: UploadID, of name: [UInt8], parts: [[UInt8]]) async throws {
        let digests = parts.map { HashFunction.md5.digest($0) }
        let etag = ETag(
            md5: HashFunction.md5.digest(Array(digests.joined())), parts: UInt16(parts.count))
        try await change(name, from: nil, to: register(Array(parts.joined()), as: etag)) {
            condition in
            _ = try await upload(id, of: name).complete(
                Array(1...parts.count), isWanted: { digests.contains($0.record.etag.md5) },
                if: condition)
        }
        world.coverage.count("completed uploads")
    }

    // MARK: Reads

    private func note(_ version: Version, of name: [UInt8], since began: Ticks) {
        guard role == world.site?.state, role?.role.servesClients != false else {
            world.site?.checkRead(version, in: history(name), of: bucket.name, under: promise)
            return world.coverage.count("reads of names on a standby")
        }
        history(name).reads.append(NameHistory.Read(version: version, span: began...world.now))
    }

    @discardableResult
    func get(_ name: [UInt8]) async throws -> Version {
        let began = world.now
        let stored = { world.site.flatMap { StoredBucket(bucket.name, on: $0).object(name)?.tag } }
        let before = stored()
        do {
            let reader = try await BucketObject(name, in: bucket).get {
                world.chance(70)
                    ? 0..<$0.contentSize
                    : UInt64(world.pick(0...Int($0.contentSize) - 1))..<$0.contentSize - 1
            }
            let version = version(reader.record.etag)
            note(version, of: name, since: began)
            let bytes = try await reader.read(reader.range.count).readableBytesView
            let range = Int(reader.range.lowerBound)..<Int(reader.range.upperBound)
            if version < 1 || !checker.contents[version - 1][range].elementsEqual(bytes) {
                checker.fail(
                    3, in: bucket.name, "a get returns other bytes than those of version \(version)"
                )
            }
            return version
        } catch let error as BucketError where error.kind == .noObject || error.kind == .noBucket {
            if before != nil, before == stored() {
                world.fail(9, "a get denies an object of bucket \(bucket.name) that the site has")
            }
            note(0, of: name, since: began)
            return 0
        }
    }

    /// Reads a name as a gateway in the server's own process does first, and returns whether that has worked.
    func getAtOnce(_ name: [UInt8], beside server: Server?) -> Bool {
        request.neighbor = server
        guard let found = BucketObject(name, in: bucket).getAtOnce(expectsContent: true) else {
            return false
        }
        note(version(found.record.etag), of: name, since: world.now)
        return true
    }

    func list() async throws {
        let began = world.now
        var query = ListQuery()
        query.limit = world.pick(1...6)
        var found: [[UInt8]: ETag] = [:]
        while true {
            let page = try await bucket.list(query)
            for entry in page.names {
                if !exchange(&query.after, with: entry.name).lexicographicallyPrecedes(entry.name) {
                    checker.fail(7, in: bucket.name, "a listing is out of order")
                }
                found[entry.name] = entry.summary?.etag
            }
            guard page.isTruncated else { break }
        }
        for name in checker.names(in: bucket.name) {
            note(version(found[name]), of: name, since: began)
        }
        world.coverage.count("listings")
    }

    /// Applies a lifecycle rule by a date that is far ahead, and returns how much it has removed.
    @discardableResult
    func expire(after seconds: UInt32) async throws -> Int {
        var count = 0
        for isForUploads in [false, true] {
            count += try await Expiry(prefix: [], seconds: seconds, isForUploads: isForUploads)
                .apply(to: bucket, at: 1 << 40, version: 0).removed
        }
        return count
    }

    /// Checks the bucket; the histories know of no removal, so a later read shows a wrong one.
    func check(removesLost: Bool = true) async throws {
        let site = request.gateway.site
        _ = try await BucketRepair(bucket, isDryRun: false) { _, outcome in
            site.world.coverage.count("names \(outcome) by a check")
        }.check(removesLost: removesLost)
    }

    /// Restores all deleted objects, and notes that as a create of `version`.
    func undelete(_ name: [UInt8], as version: Version) async throws {
        try await change(name, from: 0, to: version) { _ in
            let isRestored = Box(false)
            try await BucketRepair(bucket, isDryRun: false) { isRestored.value = $1 == .restored }
                .undelete(prefix: name, since: 0)
            guard isRestored.value else { throw ConditionFailed() }
        }
    }

    func sweep() async throws {
        let count = try await Sweep(bucket).finish(isForced: true)
        world.coverage.count(
            world.isFaulty ? "files swept among faults" : "files swept afterwards", count)
    }
}

final class MemorySource: ObjectSource {
    let length: UInt64
    private var bytes: ByteBuffer

    init(_ content: [UInt8]) {
        length = UInt64(content.count)
        bytes = ByteBuffer(bytes: content)
    }

    func read(_ count: Int) -> ByteBuffer { bytes.readSlice(length: count) ?? ByteBuffer() }
    func verify(md5: [UInt8]) -> StoredChecksum? { nil }
}

extension World {
    typealias Pending<Value> = Box<Result<Value, any Error>?>

    func start<Value>(_ work: @escaping @Sendable () async throws -> Value) -> Pending<Value> {
        let result = Pending<Value>(nil)
        timeline.spawn {
            do {
                result.value = .success(try await work())
            } catch {
                result.value = .failure(error)
            }
        }
        return result
    }

    @discardableResult
    func outcome<Value>(of pending: Pending<Value>) throws(Violation) -> Result<Value, any Error> {
        let deadline = now + 900 * second
        try run { pending.value != nil || now > deadline }
        return pending.value ?? .failure(Unmet(description: "a request has not ended"))
    }

    @discardableResult
    func finish<Value>(_ work: @escaping @Sendable () async throws -> Value) throws -> Value {
        try outcome(of: start(work)).get()
    }
}
