import Replication
import Allocation
import BucketMessages
import Model
import ReplicaControl

@testable import BucketStorage
@testable import Cluster
@testable import Needles

/// Finds the names that an exception of the guarantees for files has cost an acknowledged change.
///
/// An exception excuses nothing by itself. A replica of that volume must also be seen to lack the
/// change, which is judged by its files alone, and not by anything that a gateway has concluded.
final class BucketLosses {
    struct File: Hashable {
        let volume: VolumeID
        let key: NeedleKey
    }

    /// The changes of one record, whose versions are tags, or 0 for none.
    private struct Changes {
        var appliedAt: [UInt64: Ticks] = [:]
        var acknowledged: [(tag: UInt64, appliedAt: Ticks)] = []
        /// When the latest change was applied with which an epoch has begun, so that reads may show it.
        var settledAt: Ticks = -1

        /// Returns whether an acknowledged or settled change was applied after a version, or that version never was.
        func hasSuperseded(_ tag: UInt64) -> Bool {
            let time = appliedAt[tag] ?? -1
            return settledAt > time || acknowledged.contains { $0.appliedAt > time }
        }
    }

    private unowned let site: BucketSite
    private var exceptions: [VolumeID: Excuse] = [:]
    private var changes: [VolumeID: [NeedleKey: Changes]] = [:]
    private var names: [NeedleKey: [UInt8]] = [:]
    private var lostNames: [BucketChecker.Name: Excuse] = [:]
    /// The buckets that have lost their names volume or their own records, and so all names.
    private var lostBuckets: [BucketName: Excuse] = [:]
    /// The names volume that each bucket should have.
    private var namesVolumes: [BucketName: VolumeID] = [:]
    private var counted: Set<BucketChecker.Name> = []

    init(_ site: BucketSite) { self.site = site }

    private var world: World { site.world }

    // MARK: Causes

    func note(_ exception: Excuse, for id: VolumeID) {
        // No fault of a mirror's run may cost a name.
        guard world.site == nil, exceptions.updateValue(exception, forKey: id) != exception else {
            return
        }
        world.tell("volume \(id) is under the exception \"\(exception.rawValue)\"")
    }

    func note(_ request: JobRequest, for id: VolumeID) {
        switch request {
        case .delete, .forget, .accept, .remove(_, .force, _), .remove(_, _, isTool: true):
            note(.noCurrentMember, for: id)
        case .discardShards, .decode(force: true): note(.damagedShards, for: id)
        default: break
        }
    }

    func noteMerge(of id: VolumeID) {
        // Chunks never change, so a merge of data can at most bring back unused ones.
        guard let history = world.oracle.volumes[id],
            CollectionKind(world.name(of: id).collection).holdsNames
        else { return }
        if world.leader?.scheduler.running[id]?.kind == .merge
            || (world.oracle.haveClocksStepped && !history.rolledBack.isEmpty)
        {
            note(.mergeByClocks, for: id)
        }
    }

    // MARK: What should be stored

    private func record(of change: BucketChange) -> NameRecord? {
        guard case .bytes(let bytes) = change.content?.body else { return nil }
        return try? NameRecord(decoding: bytes)
    }

    func noteApplied(_ change: BucketChange) {
        let record = record(of: change)
        if let name = record?.name, !name.isEmpty { names[change.id.key] = name }
        changes[change.id.volume, default: [:]][change.id.key, default: Changes()].appliedAt[
            record?.tag ?? 0] = world.now
    }

    func noteAcknowledged(_ change: BucketChange, in volume: Volume, appliedAt: Ticks) {
        guard let isFirst = changes[volume.id]?[change.id.key]?.acknowledged.isEmpty,
            let bucket = volume.kind.bucket
        else { return }
        changes[volume.id]?[change.id.key]?.acknowledged.append(
            (record(of: change)?.tag ?? 0, appliedAt))
        if change.id.key == RecordKey.descriptor, isFirst { namesVolumes[bucket] = volume.id }
    }

    func noteActivation(of volume: Volume, on server: Server) {
        for (key, known) in (changes[volume.id] ?? [:]).sorted(by: { $0.key < $1.key }) {
            let tag = server.peek(key, in: volume).flatMap { try? NameRecord(stored: $0) }?.tag ?? 0
            changes[volume.id]?[key]?.settledAt = max(known.settledAt, known.appliedAt[tag] ?? -1)
        }
    }

    func noteDeletion(of bucket: BucketName) { namesVolumes[bucket] = nil }

    /// Returns the name to which the record of an object, upload or part belongs.
    func name(of key: NeedleKey) -> [UInt8]? { names[key] ?? names[RecordKey.upload(ofPart: key)] }

    // MARK: Losses

    /// Compares a replica that answers for names with what was acknowledged.
    ///
    /// A member that `isJudged` by its files counts even while it is fenced, and so answers nobody.
    func inspect(_ volume: Volume, on server: Server, isJudged: Bool = false) {
        if server.status(volume.id)?.phase == .single,
            world.oracle.volumes[volume.id]?.row?.stage != .deleted,
            world.isOnItsOwn(server, volume.id)
        {
            note(.noCurrentMember, for: volume.id)
        }
        guard volume.kind.holdsNames, let exception = exceptions[volume.id],
            let bucket = volume.kind.bucket,
            isJudged || server.host.reads.standing(of: volume) == .local
        else { return }
        for (key, known) in (changes[volume.id] ?? [:]).sorted(by: { $0.key < $1.key }) {
            let tag = server.peek(key, in: volume).flatMap { try? NameRecord(stored: $0) }?.tag ?? 0
            guard known.hasSuperseded(tag), key != RecordKey.sweep, !RecordKey.notes.contains(key)
            else {
                continue
            }
            if let name = name(of: key) {
                lostNames[.init(bucket: bucket, name: name)] = exception
            } else {
                lostBuckets[bucket] = exception
            }
        }
    }

    /// Compares the volumes that a catalog has for a bucket with those that it should have.
    func inspect(_ volumes: BucketTable.Volumes, of bucket: BucketName) {
        let found = volumes.names.isEmpty ? volumes.data : volumes.names
        for id in found.symmetricDifference([namesVolumes[bucket]].compactMap(\.self)).sorted() {
            if let exception = exceptions[id] { lostBuckets[bucket] = exception }
        }
    }

    /// Returns the exception by which no replica has a chunk any more, if that is so.
    func loss(of file: File) -> Excuse? {
        let isKept = world.soundMembers(of: file.volume).compactMap(\.server).contains { server in
            server.volumes[file.volume].flatMap { server.peek(file.key, in: $0) } != nil
        }
        return isKept ? nil : exceptions[file.volume]
    }

    func exception(for id: VolumeID) -> Excuse? { exceptions[id] }

    /// Returns the tags of all records in a replica's data file.
    ///
    /// A file that cannot be read to its end gives `nil`, because it does not prove that a tag is absent.
    func storedTags(of id: VolumeID, on server: Server) -> Set<UInt64>? {
        guard let volume = server.volumes[id] else { return nil }
        return server.outage.bypassed { () -> Set<UInt64>? in
            var tags = Set<UInt64>()
            var log = VolumeLog(volume)
            do {
                while let step = try log.read() {
                    if let record = log.data(of: step).flatMap({ try? NameRecord(decoding: $0) }) {
                        tags.insert(record.tag)
                    }
                }
            } catch {
                return nil
            }
            return tags
        }
    }

    /// Returns whether the object that a name had at a time is not among `stored`.
    ///
    /// The present records do not show this loss if the name has been deleted since.
    func lacks(_ name: [UInt8], at time: Ticks, in id: VolumeID, stored: Set<UInt64>) -> Bool {
        let earlier = changes[id]?[RecordKey.object(name)]?.acknowledged.filter {
            $0.appliedAt <= time
        }
        let tag = earlier?.max { $0.appliedAt < $1.appliedAt }?.tag ?? 0
        return tag != 0 && !stored.contains(tag)
    }

    /// Returns whether a failed check of a name, or of a whole bucket, is due to a loss, and counts that.
    func excuses(_ name: [UInt8]?, in bucket: BucketName, or other: Excuse? = nil) -> Bool {
        let subject = BucketChecker.Name(bucket: bucket, name: name ?? [])
        guard let excuse = lostNames[subject] ?? other ?? lostBuckets[bucket] else { return false }
        guard counted.insert(subject).inserted else { return true }
        world.claim(excuse)
        world.coverage.count(
            name == nil
                ? "buckets that stay unusable by an exception" : "names that need an exception")
        return true
    }
}

extension Server {
    /// Reads a live file so that the engine notices no damage.
    func peek(_ key: NeedleKey, in volume: Volume) -> StoredNeedle? {
        outage.bypassed {
            guard let (generation, entry) = try? volume.locate(key), !entry.isDeleted else {
                return nil
            }
            return try? generation.data.read(key, entry)
        }
    }
}
