import Model

/// An object store in memory, whose faults a run turns on for a while.
final class SimulatedBucket {
    enum Fault: CaseIterable {
        case outage, flakiness, changedReads, hiddenObjects, droppedUploads, changedUploads
        case throttling, refusedReads, interruptedUploads, staleListings, refusedListings
    }

    var objects: [String: [UInt8]] = [:]
    var faults: [Fault: Ticks] = [:]
    /// What was first uploaded under each key, which a versioned bucket can restore.
    var uploads: [String: [UInt8]] = [:]
    var downloadedBytes = 0
    var uploadedBytes = 0
    /// When the store last denied having objects of each encoding, or did not answer a read of one.
    var denials: [EncodingID: Ticks] = [:]

    var folders: [TierFolder] {
        Set(objects.keys.compactMap { TierFolder.parse($0)?.folder }).sorted {
            $0.prefix < $1.prefix
        }
    }

    func keys(in folder: TierFolder) -> [String] {
        objects.keys.filter { $0.hasPrefix(folder.prefix) }.sorted()
    }

    func noteDenial(of prefix: String, at time: Ticks) {
        for folder in folders where prefix.hasPrefix(folder.prefix) {
            denials[folder.encoding] = time
        }
    }

    /// Returns a range of a base, or `nil` if one of its objects is gone.
    func bytes(_ range: Range<UInt64>, of encoding: Encoding, in id: VolumeID) -> [UInt8]? {
        let folder = TierFolder(volume: id, encoding: encoding.id)
        let size = UInt64(encoding.pageSize)
        var bytes: [UInt8] = []
        for part in range.lowerBound / size...(range.upperBound - 1) / size {
            let key = folder.key(ofPart: part)
            let wanted = range.clamped(to: encoding.range(ofPart: part))
            guard let object = objects[key] else { return nil }
            bytes += object.dropFirst(Int(wanted.lowerBound % size)).prefix(wanted.count)
        }
        return bytes
    }
}

/// One server's client of the bucket.
struct BucketClient: TierStore {
    let server: Server
    /// Calls take no simulated time, so a job's wait shows as a call that throttling does not fail.
    var waits = false

    private var world: World { server.world }
    var location: String? { "bucket" }
    var traffic: TierTraffic { TierTraffic() }

    var settingsVersion: Int { 0 }
    func close() {}

    func waiting(_ patience: JobPatience) -> any TierStore {
        BucketClient(server: server, waits: world.plant != .impatientJob)
    }

    private func has(_ fault: SimulatedBucket.Fault, _ bucket: SimulatedBucket) -> Bool {
        guard (bucket.faults[fault] ?? 0) > world.now else { return false }
        world.coverage.count("store: \(fault)")
        return true
    }

    private func hides(_ prefix: String, _ bucket: SimulatedBucket) -> Bool {
        guard has(.hiddenObjects, bucket) else { return false }
        bucket.noteDenial(of: prefix, at: world.now)
        return true
    }

    private func reach() throws(TierError) -> SimulatedBucket {
        guard server.isAlive, let bucket = world.tier?.bucket(of: server.machine),
            !has(.outage, bucket), !has(.throttling, bucket) || waits,
            !has(.flakiness, bucket) || world.chance(80)
        else { throw TierError(.unavailable, "no answer") }
        return bucket
    }

    func put(_ key: String, _ bytes: [UInt8]) throws(TierError) -> TierFacts {
        let bucket = try reach()
        if !key.hasSuffix("/000000"), has(.interruptedUploads, bucket) {
            throw TierError(.refused, "full")
        }
        bucket.uploadedBytes += bytes.count
        if bucket.objects[key] != nil, bucket.uploads[key] != bytes {
            world.fail(20, "\(server.name) replaces \(key)")
        }
        if has(.droppedUploads, bucket), world.chance(50) { return TierFacts() }
        bucket.objects[key] = bytes
        bucket.uploads[key] = bytes
        if has(.changedUploads, bucket) {
            bucket.objects[key]?[world.pick(0...bytes.count - 1)] ^= 4
        }
        _ = try reach()
        return TierFacts()
    }

    func read(_ key: String, at offset: UInt64, into buffer: UnsafeMutableRawBufferPointer)
        throws(TierError) -> TierFacts
    {
        let bucket: SimulatedBucket
        do { bucket = try reach() } catch {
            world.tier?.bucket.noteDenial(of: key, at: world.now)
            throw error
        }
        if has(.refusedReads, bucket), world.plant != .listingAlone {
            throw TierError(.refused, "denied")
        }
        guard let object = bucket.objects[key], !hides(key, bucket),
            Int(offset) + buffer.count <= object.count
        else {
            throw TierError(.missing, "no such key")
        }
        unsafe buffer.copyBytes(from: object.dropFirst(Int(offset)).prefix(buffer.count))
        bucket.downloadedBytes += buffer.count
        if has(.changedReads, bucket) { unsafe buffer[world.pick(0...buffer.count - 1)] ^= 4 }
        return TierFacts(size: UInt64(object.count))
    }

    func list(prefix: String, _ body: (ListedObject) -> Void) throws(TierError) {
        let bucket = try reach()
        if has(.refusedListings, bucket) { throw TierError(.refused, "denied") }
        guard !hides(prefix, bucket), !has(.staleListings, bucket) else { return }
        for (key, bytes) in bucket.objects where key.hasPrefix(prefix) {
            body(ListedObject(key: key, size: UInt64(bytes.count)))
        }
    }
}
