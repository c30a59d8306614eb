import Locks
package import Platform
package import BucketMessages
import Bytes
import Model
package import Needles
import ReplicaControl
package import Replication

/// Serves the requests of gateways on one volume server; see `docs/internals/buckets.md`.
package final class BucketHost: Sendable {
    /// Replicates a change, without forwarding it and never in compatibility mode.
    package typealias Submit =
        @Sendable (BucketChange, Volume) async -> ChangeOutcome<ChangeReceipt>

    /// The number of deletes of one request that share a sync.
    private static let deleteWindow = 64
    /// The number of removals that wait for other members at a time, each of which needs a connection.
    private static let replicatedRemovalWindow = 128
    /// How long a request begins further removals, so that slow syncs do not outlast the gateway's timeout.
    private static let removalTime = Duration.seconds(4)
    /// The most bytes that a chunk's record has besides its data.
    private static let fieldBytes: UInt64 = 64
    private static let markerLifetime = Duration.milliseconds(20)

    package let indexes: OrderedIndexes
    private let replicas: ReplicaHost
    private let environment: any ReplicaEnvironment
    private let trustedTime: @Sendable () -> TrustedTime
    /// The volumes whose marker was found, and until when that spares their requests a read.
    ///
    /// The *marker* is the file with key 0: the descriptor of a names volume, or a ``DataMarker``.
    private let marked = Mutex((volumes: Set<VolumeID>(), until: Duration.zero))
    /// The data volumes whose marker this server has seen acknowledged.
    private let confirmed = Mutex<Set<VolumeID>>([])

    /// Creates a host; `spawn` starts work that outlives a request.
    package init(
        _ replicas: ReplicaHost, _ environment: any ReplicaEnvironment,
        trustedTime: @escaping @Sendable () -> TrustedTime, spawn: @escaping OrderedIndexes.Spawn
    ) {
        self.replicas = replicas
        self.environment = environment
        self.trustedTime = trustedTime
        indexes = OrderedIndexes(environment, spawn: spawn)
    }

    /// Serves a request from this server's replica, and never forwards it.
    package func perform(_ request: HostRequest, submit: @escaping Submit) async throws(BucketError)
        -> HostReply
    {
        // A change of a name waits in its coordination instead, where it can still be abandoned.
        if request.operation.isRepeatable, replicas.site.holdsRequests {
            await withCheckedContinuation { waiter in replicas.afterHold { waiter.resume() } }
        }
        do {
            let (volume, mustWait) = try admit(request)
            if mustWait {
                guard await replicas.leases.cover(volume) else { throw lackOfLease(volume) }
                if !isKnownAsMarked(volume) { try await requireNames(for: request, in: volume) }
            }
            return try await perform(request, in: volume, submit)
        } catch {
            throw BucketError(error)
        }
    }

    /// Serves the read of a record that is in memory; with `nil`, the request needs ``perform(_:submit:)``.
    package func answerAtOnce(_ request: HostRequest) -> HostReply? {
        guard case .read(let key) = request.operation, !replicas.site.holdsRequests,
            let (volume, mustWait) = try? admit(request), !mustWait,
            let read = SettledRead(of: volume, on: replicas),
            let record = try? cachedRecord(key, in: volume), read.isSettled(key)
        else { return nil }
        return reply(with: record, to: request)
    }

    /// Returns the request's volume, and whether its lease or descriptor still has to be confirmed.
    private func admit(_ request: HostRequest) throws -> (volume: Volume, mustWait: Bool) {
        guard replicas.servesReads else { throw BucketError(.notCurrent, SiteState.fenceText) }
        guard let volume = environment.volume(request.volume), volume.kind.bucket == request.bucket,
            volume.kind.holdsNames == request.operation.isForNames
        else { throw BucketError(.unavailable, "volume \(request.volume) is not open here") }
        guard volume.kind.holdsNames else { return (volume, false) }
        try requireCurrent(volume)
        return (volume, !replicas.leases.isCovered(volume) || !isKnownAsMarked(volume))
    }

    private func reply(with record: NameRecord, to request: HostRequest) -> HostReply {
        var reply = HostReply()
        if request.anticipates, let chunk = cachedChunk(of: record, in: request.bucket) {
            reply.bytes = chunk
        }
        reply.records = [record]
        return reply
    }

    private func perform(
        _ request: HostRequest, in volume: Volume, _ submit: @escaping Submit
    )
        async throws -> HostReply
    {
        var reply = HostReply()
        switch request.operation {
        case .read(let key):
            let read = try beginRead(in: volume)
            let found = try await record(key, in: volume)
            if !read.isSettled(key) { try await settle([key], of: read, in: volume) }
            guard let record = found else {
                try await requireUndeleted(volume)
                break
            }
            return self.reply(with: record, to: request)
        case .readOlder(let key, let seconds):
            // The append time would not do, because tags, catch-ups and restores renew it.
            let now = trustedTime()
            guard let found = try await record(key, in: volume),
                now.latest(found.modified / 1000) + UInt64(seconds) < now.seconds
            else { break }
            reply.records = [found]
        case .change(let key, let expected, let new):
            if request.anticipates, expected == nil, let present = try await record(key, in: volume)
            {
                reply.records = [present]
                break
            }
            let change = BucketChange(record: key, in: volume.id, expected: expected, new: new)
            try await apply(change, to: volume, submit)
        case .remove(let removals):
            reply.bytes = ByteBuffer(
                bytes: await remove(removals, in: volume, submit).map(\.rawValue))
        case .scan(let keys):
            let read = try beginRead(in: volume)
            reply = try await scan(keys, in: volume) { try $0.live() }
            // A client sees the parts of one upload, whereas a sweep needs every version that may prevail.
            if RecordKey.uploads.contains(keys.lowerBound),
                RecordKey.upload(ofPart: keys.lowerBound)
                    == RecordKey.upload(ofPart: keys.upperBound)
            {
                let parts = read.unsettledKeys.filter { keys.contains($0) }.sorted()
                try await settle(parts, of: read, in: volume)
            }
        case .scanDeleted(let keys, let prefix, let since):
            return try await scan(keys, in: volume) { [environment] in
                try $0.deleted(prefix: prefix, since: since) { environment.wallClock }
            }
        case .scanDamaged(let keys): return try await scan(keys, in: volume) { try $0.damaged() }
        case .discard(let key):
            try await apply(BucketChange(damagedRecord: key, in: volume.id), to: volume, submit)
        case .list(let query):
            let read = try beginRead(in: volume)
            reply = try await indexes.list(query, in: volume)
            var keys = read.unsettledKeys.sorted()
            if !keys.isEmpty {
                let page = ListedRange(query, reply)
                keys = try await environment.run(in: volume) { [keys] in
                    keys.filter { page.mayDepend(on: $0, in: volume) }
                }
            }
            try await settle(keys, of: read, in: volume)
            // The replica may have been excluded while the listing waited for its index.
            try requireCurrent(volume)
            if reply.names.isEmpty { try await requireUndeleted(volume) }
        case .writeFile(let key, let cookie, let bytes):
            if !isKnownAsMarked(volume) || !confirmed.withLock({ $0.contains(volume.id) }) {
                try await mark(volume, submit)
            }
            let id = FileID(volume: volume.id, key: key, cookie: cookie)
            try await apply(BucketChange(file: id, bytes), to: volume, submit)
        case .readFile(let key, let cookie, let offset, let count):
            reply.bytes = try await read(
                key, cookie, at: UInt64(offset), count: UInt64(count), in: volume)
        case .deleteFiles(let keys, let cookie): try await delete(keys, cookie, in: volume, submit)
        case .listFiles(let first):
            // A volume without the marker has taken no file of the bucket.
            (reply.keys, reply.next) = try await environment.run(in: volume) {
                guard let marker = try DataMarker(in: volume) else { return ([], nil) }
                return try volume.liveKeys(
                    in: max(first, marker.firstKey)...NeedleKey.max, limit: 16 * RecordScan.limit)
            }
        case .findMissing(let keys):
            try requireCurrent(volume)
            reply.keys = try await environment.run(in: volume) {
                let damaged = Set(volume.damagedKeys)
                return try keys.filter { try damaged.contains($0) || !volume.isLive($0) }
            }
        case .findDropped(let keys):
            reply.keys = try await environment.run(in: volume) {
                try keys.filter { try !volume.isKnown($0) }
            }
        case .scanHistory(let query):
            reply.bytes = try await environment.run(in: volume) {
                [history = try history(of: volume), environment] in
                try history.page(query, now: environment.wallClock).encoded
            }
        case .readPast(let offsets, let file):
            return try await environment.run(in: volume) { [history = try history(of: volume)] in
                try history.pastRecords(at: offsets, of: file)
            }
        }
        return reply
    }

    private func history(of volume: Volume) throws -> HistoryScan {
        guard let status = replicas.status(of: volume) else { throw NeedleError.closed(volume.id) }
        return HistoryScan(volume: volume, openID: status.openID)
    }

    private func apply(_ change: BucketChange, to volume: Volume, _ submit: Submit) async throws {
        assert(change.isConditional == volume.kind.holdsNames, "no record changes unconditionally")
        if let reason = replicas.site.obeyed.refusal() { throw BucketError(.standby, reason) }
        do throws(BucketError) {
            try change.judge(await submit(change, volume))
        } catch {
            guard error.kind == .full else { throw error }
            // A change that a restarted primary has held can end at a fence, which is no full disk.
            if let reason = replicas.site.obeyed.refusal() { throw BucketError(.standby, reason) }
            throw volume.awaitsDisk ? BucketError(.unavailable, "\(error)") : error
        }
    }

    // MARK: Names

    /// Throws if the replica may lack an acknowledged change, which would show as an absent or old name.
    private func requireCurrent(_ volume: Volume) throws {
        guard !replicas.isCurrent(volume) else { return }
        throw BucketError(
            .unavailable, "this replica of volume \(volume.id) is not known to be current")
    }

    private func beginRead(in volume: Volume) throws -> SettledRead {
        guard let read = SettledRead(of: volume, on: replicas) else {
            throw NeedleError.closed(volume.id)
        }
        return read
    }

    /// Throws if a change that the read has seen may still be undone.
    private func settle(_ keys: [NeedleKey], of read: SettledRead, in volume: Volume) async throws {
        guard await !read.settle(keys) else { return }
        throw BucketError(
            read.awaitsMember ? .notCurrent : .unavailable,
            "a change of a name has not reached all replicas of volume \(volume.id): try again")
    }

    private func lackOfLease(_ volume: Volume) -> BucketError {
        BucketError(
            .unavailable,
            "neither another replica of volume \(volume.id) nor the leader confirms that this one is current"
        )
    }

    /// Throws if the bucket may have been deleted, and created anew with the names that this replica lacks.
    ///
    /// A deletion needs the seal on every member, but does not wait for leases.
    private func requireUndeleted(_ volume: Volume) async throws {
        guard !volume.isKnownToLack(RecordKey.seal),
            try await environment.run(in: volume, { try volume.isLive(RecordKey.seal) }),
            await !replicas.leases.isConfirmedByLeader(volume)
        else { return }
        throw BucketError(.unavailable, "the bucket of volume \(volume.id) is being deleted")
    }

    /// Throws unless a name that the replica lacks does not exist.
    private func requireNames(for request: HostRequest, in volume: Volume) async throws {
        let (isEmpty, hasDescriptor) = try await environment.run(in: volume) {
            // The descriptor comes last, because records follow it at once.
            let first = try volume.liveKeys(in: 0...NeedleKey.max, limit: 2)
            return (
                first.keys.isEmpty && first.next == nil, try volume.isLive(BucketName.markerKey)
            )
        }
        if hasDescriptor { return }
        // Without its descriptor, the volume serves only the requests that create one.
        switch request.operation {
        case .read(RecordKey.descriptor), .change(RecordKey.descriptor, _, _):
            // Records have the upper half of the keys, so a file below that is an ordinary one.
            guard
                try await environment.run(in: volume, { try volume.largestKey(below: 1 << 63) }) > 1
            else { return }
            throw BucketError(.nameTaken, "collection \(volume.collection) has ordinary files")
        case _ where replicas.site.obeyed.role == .standby:
            throw BucketError(.notCurrent, "bucket \(request.bucket) has yet to arrive")
        case _ where isEmpty:
            throw BucketError(
                .notCurrent,
                "the creation of bucket \(request.bucket) is unfinished: if that lasts, create it again"
            )
        default:
            throw BucketError(
                .failed,
                "bucket \(request.bucket) lacks its descriptor: unless it is being copied or "
                    + "restored, create it again, which keeps its objects")
        }
    }

    /// Returns whether the volume has its marker, if that shows without a wait for the disk.
    private func isKnownAsMarked(_ volume: Volume) -> Bool {
        let now = environment.now
        let isKnown = marked.withLock { marked in
            if now >= marked.until { marked = ([], now + Self.markerLifetime) }
            return marked.volumes.contains(volume.id)
        }
        if isKnown { return true }
        guard volume.cachedFile(BucketName.markerKey, cookie: RecordKey.cookie) != nil else {
            return false
        }
        marked.withLock { _ = $0.volumes.insert(volume.id) }
        return true
    }

    private func cachedRecord(_ key: NeedleKey, in volume: Volume) throws -> NameRecord? {
        try volume.cachedFile(key, cookie: RecordKey.cookie).map { try NameRecord(decoding: $0) }
    }

    private func record(_ key: NeedleKey, in volume: Volume) async throws -> NameRecord? {
        if let record = try cachedRecord(key, in: volume) { return record }
        if volume.isKnownToLack(key) { return nil }
        return try await environment.run(in: volume) {
            try volume.record(key).map(NameRecord.init(stored:))
        }
    }

    /// Submits many removals at once, so that they share their syncs.
    private func remove(_ removals: [Removal], in volume: Volume, _ submit: @escaping Submit) async
        -> [Removal.Outcome]
    {
        let isAlone = replicas.activeEpoch(of: volume)?.peers.isEmpty ?? true
        let window = isAlone ? removals.count : Self.replicatedRemovalWindow
        let deadline = environment.now + Self.removalTime
        return await removals.mapConcurrently(window: window) { removal in
            guard self.environment.now < deadline else {
                throw BucketError(.unavailable, "the removals take too long")
            }
            let change = BucketChange(
                record: removal.key, in: volume.id, expected: removal.expected, new: nil)
            try await self.apply(change, to: volume, submit)
        }.map { result in
            guard case .failure(let error) = result else { return .acknowledged }
            return BucketError.mayHaveChangedName(error) ? .unknown : .refused
        }
    }

    /// Reads a page, and names the epoch only if it has lasted throughout, as a sweep requires.
    private func scan(
        _ keys: ClosedRange<NeedleKey>, in volume: Volume,
        _ read: @escaping @Sendable (RecordScan) throws -> HostReply
    ) async throws -> HostReply {
        let before = replicas.activeEpoch(of: volume)
        var reply = try await environment.run(in: volume) {
            try read(RecordScan(volume: volume, keys: keys))
        }
        try requireCurrent(volume)
        if let before, before.epoch == replicas.activeEpoch(of: volume)?.epoch {
            reply.epoch = before.epoch
            reply.peers = before.peers
        }
        return reply
    }

    // MARK: Data

    /// Has all members store the marker, since one that is merely present may still be undone.
    ///
    /// A damaged marker is not replaced, because a new one would name another first key.
    private func mark(_ volume: Volume, _ submit: Submit) async throws {
        guard
            let marker = try await environment.run(
                in: volume, { try DataMarker(for: volume) })
        else { return }
        let id = FileID(volume: volume.id, key: BucketName.markerKey, cookie: RecordKey.cookie)
        try await apply(BucketChange(file: id, marker.bytes), to: volume, submit)
        confirmed.withLock { _ = $0.insert(volume.id) }
    }

    /// Returns the only chunk of a small object, if this server has it without a wait for a disk.
    ///
    /// A slow data disk thus never delays the names.
    private func cachedChunk(of record: NameRecord, in bucket: BucketName) -> ByteBuffer? {
        guard record.extents.count == 1, case let extent = record.extents[0],
            extent.keys.count == 1, extent.size <= Volume.largeBodyBytes,
            let volume = environment.volume(extent.first.volume), volume.kind == .bucketData(bucket)
        else { return nil }
        return volume.cachedFile(extent.first.key, cookie: extent.first.cookie)
    }

    /// Reads from a chunk, which never changes, so that even a stale replica may serve it.
    private func read(
        _ key: NeedleKey, _ cookie: UInt32, at offset: UInt64, count: UInt64, in volume: Volume
    )
        async throws -> ByteBuffer
    {
        if let whole = volume.cachedFile(key, cookie: cookie),
            let part = whole.getSlice(at: whole.readerIndex + Int(offset), length: Int(count))
        {
            return part
        }
        let bytes = try await environment.run(in: volume) {
            do {
                return try volume.read(
                    key, cookie: cookie, includeDeleted: true, streamsBase: false,
                    acceptsOutdated: true,
                    extent: .parts, loadedSize: count + Self.fieldBytes)?.bytes(
                        at: offset, count: count)
            } catch  where volume.isDamage(error, of: key) {
                throw BucketError(.failed, "\(error)")
            }
        }
        if let bytes { return bytes }
        // Only a current replica can say that a chunk is lost.
        try requireCurrent(volume)
        throw BucketError(.failed, "volume \(volume.id) lacks file \(String(key, radix: 16))")
    }

    /// Deletes chunks; a sweep knows no cookies, which are then read from the files.
    private func delete(
        _ keys: [NeedleKey], _ cookie: UInt32?, in volume: Volume, _ submit: @escaping Submit
    )
        async throws
    {
        @Sendable func delete(_ key: NeedleKey) async throws {
            var cookie = cookie
            if cookie == nil {
                cookie = try await environment.run(in: volume) {
                    try volume.cookie(of: key)?.cookie
                }
            }
            guard let cookie else { return }
            let id = FileID(volume: volume.id, key: key, cookie: cookie)
            try await apply(BucketChange(file: id, nil), to: volume, submit)
        }
        if keys.count == 1 { return try await delete(keys[0]) }
        for batch in keys.batches(of: Self.deleteWindow) {
            try await withThrowingTaskGroup { group in
                for key in batch { group.addTask { try await delete(key) } }
                try await group.waitForAll()
            }
        }
    }
}

extension ReplicaEnvironment {
    /// Runs disk work, and throws its own error instead of a converted one.
    func run<R: Sendable>(in volume: Volume, _ work: @escaping @Sendable () throws -> R)
        async throws -> R
    {
        try await run(for: volume.id, isLong: false) { Result { try work() } }.get()
    }
}
