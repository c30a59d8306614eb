import Platform
import Locks
import Allocation
import BucketMessages
import Model
import ReplicaControl

@testable import BucketStorage
@testable import Cluster
@testable import DiskSupport
@testable import Needles

/// Checks the invariants of `docs/internals/buckets.md`, whose numbers it reports plus 100.
final class BucketChecker {

    struct Name: Hashable {
        let bucket: BucketName
        let name: [UInt8]
    }

    private typealias File = BucketLosses.File

    private unowned let site: BucketSite
    private var histories: [(name: Name, history: NameHistory)] = []

    private var deleted: Set<File> = []
    private var damaged: Set<File> = []
    /// The content of each version, which is its position plus 1.
    var contents: [[UInt8]] = []
    var versions: [String: NameHistory.Version] = [:]

    init(_ site: BucketSite) { self.site = site }

    private var world: World { site.world }

    func fail(_ invariant: Int, in bucket: BucketName, _ text: String) {
        world.fail(100 + invariant, "bucket \(bucket): \(text)")
    }

    func history(of name: Name) -> NameHistory {
        if let known = histories.first(where: { $0.name == name }) { return known.history }
        histories.append((name, NameHistory()))
        return history(of: name)
    }

    func names(in bucket: BucketName) -> [[UInt8]] {
        histories.filter { $0.name.bucket == bucket }.map(\.name.name)
    }

    // MARK: 1, 2 and 4: histories

    /// A deletion claims that no name has an object.
    func noteDeletion(of bucket: BucketName) {
        world.coverage.count("bucket deletions")
        site.losses.noteDeletion(of: bucket)
        for (name, history) in histories where name.bucket == bucket {
            history.changes.append(NameHistory.Change(expected: 0, new: 0, began: world.now))
            history.changes.last?.end(.acknowledged, at: world.now)
        }
    }

    func checkHistories(of bucket: BucketName) {

        for (name, history) in histories where name.bucket == bucket {
            var text: String {
                "\(String(decoding: name.name.suffix(8), as: UTF8.self)): \(history.changes)"
            }
            if let read = history.reads.first(where: { !history.allows($0) }),
                !site.losses.excuses(name.name, in: bucket)
            {
                fail(
                    read.version == 0 ? 4 : 1, in: bucket,
                    "a read in \(read.span) has version \(read.version) of \(text)")
            }
            if !history.isLinearizable, !site.losses.excuses(name.name, in: bucket) {
                fail(2, in: bucket, "no order explains the changes of \(text)")
            }
            if !history.areReadsLinearizable, !site.losses.excuses(name.name, in: bucket) {
                let reads = history.reads.map { "\($0.version) in \($0.span)" }
                fail(2, in: bucket, "a change is undone between the reads \(reads) of \(text)")
            }
            world.coverage.count("checked names")
            world.coverage.count("checked changes of names", history.changes.count)
            world.coverage.count("checked reads of names", history.reads.count)
        }
    }

    // MARK: 5 and 6: files

    private func records(in volume: Volume, on server: Server) -> [(
        key: NeedleKey, record: NameRecord
    )] {
        let keys = server.outage.bypassed {
            try? volume.liveKeys(in: RecordKey.uploadsAndObjects, limit: 4096).keys
        }
        return (keys ?? []).compactMap { key in
            server.peek(key, in: volume).flatMap { try? (key, NameRecord(stored: $0)) }
        }
    }

    /// Returns the files of objects, and of the parts of open uploads.
    private func usedFiles(in volume: Volume, on server: Server) -> [(file: File, name: [UInt8]?)] {
        let all = records(in: volume, on: server)
        let open = all.filter { $0.record.kind == .openUpload }.map(\.key)
        return all.filter {
            $0.record.kind == .object || open.contains(RecordKey.upload(ofPart: $0.key))
        }
        .flatMap { key, record in
            record.ownedChunks.flatMap { extent in
                extent.keys.map {
                    (File(volume: extent.first.volume, key: $0), site.losses.name(of: key))
                }
            }
        }
    }

    private func replicas(of ids: Set<VolumeID>) -> [(volume: Volume, server: Server)] {
        ids.sorted().flatMap { id in
            world.servers(with: id).compactMap { server in server.volumes[id].map { ($0, server) } }
        }
    }

    func noteSubmission(of change: BucketChange, to volume: Volume) {
        guard !volume.kind.holdsNames, change.content == nil, let bucket = volume.kind.bucket,
            deleted.insert(File(volume: volume.id, key: change.id.key)).inserted
        else { return }
        for (names, server) in replicas(of: world.register.catalog.buckets[bucket].names) {
            checkFiles(of: names, on: server)
        }
    }

    func checkFiles(of names: Volume, on server: Server) {
        guard let bucket = names.kind.bucket, server.isAlive,
            world.oracle.volumes[names.id]?.isUnprotected == false,
            world.soundMembers(of: names.id).contains(where: { $0 === server.machine })
        else { return }
        for (file, name) in usedFiles(in: names, on: server) where deleted.contains(file) {
            site.losses.inspect(names, on: server, isJudged: true)
            guard !site.losses.excuses(name, in: bucket) else { continue }
            fail(
                5, in: bucket,
                "\(server.name) has a record with the deleted file \(file.volume),\(String(file.key, radix: 16))"
            )
        }
    }

    /// Returns whether an object cannot be read because an exception has cost it its record or a chunk.
    func isLost(_ name: [UInt8], in bucket: BucketName) -> Bool {
        let files = replicas(of: world.register.catalog.buckets[bucket].names).flatMap(usedFiles)
            .filter { $0.name == name }
        return site.losses.excuses(
            name, in: bucket, or: files.compactMap { site.losses.loss(of: $0.file) }.first)
    }

    /// Returns whether a bucket cannot be swept, because it has lost its names or the last copy of a file.
    func isUnusable(_ bucket: BucketName) -> Bool {
        let volumes = world.register.catalog.buckets[bucket]
        let isDamaged = volumes.names.union(volumes.data).sorted().contains(where: hasLostFile)
        return site.losses.excuses(nil, in: bucket, or: isDamaged ? .noCurrentMember : nil)
    }

    func checkSwept(_ bucket: BucketName) {
        let volumes = world.register.catalog.buckets[bucket]
        let used = Set(replicas(of: volumes.names).flatMap(usedFiles).map(\.file))
        for (volume, server) in replicas(of: volumes.data)
        where
            (world.site?.currentServers(of: volume.id).map(\.machine)
            ?? world.soundMembers(of: volume.id)).contains(where: { $0 === server.machine })
        {
            let keys =
                (try? volume.liveKeys(in: BucketSite.firstKey...NeedleKey.max, limit: 1 << 16).keys)
                ?? []
            guard let key = keys.first(where: { !used.contains(File(volume: volume.id, key: $0)) })
            else { continue }
            fail(
                6, in: bucket,
                "\(server.name) keeps the unused file \(volume.id),\(String(key, radix: 16))")
        }
    }

    // MARK: Damage

    /// Changes a byte of a record or chunk, of which another member has a copy.
    func damage(_ id: VolumeID, on server: Server, wholeSector: Bool = false) -> Bool {
        guard let volume = server.volumes[id], world.soundMembers(of: id).count > 1,
            let key = world.pick(
                from: (try? volume.liveKeys(in: 0...NeedleKey.max, limit: 4096).keys) ?? []),
            (try? volume.checkpoint()) != nil, server.isAlive,
            let (generation, entry) = try? volume.locate(key),
            generation.data.thin == nil, let file = generation.data.file as? SimulatedFile,
            damaged.insert(File(volume: id, key: key)).inserted
        else { return false }
        world.tell("key \(String(key, radix: 16)) is damaged")
        // The file may be another cluster's, whose loss is then the fault's doing.
        defer {
            server.readings[id] = nil
            world.losses.noteFault(of: id, on: server.machine)
        }
        guard wholeSector else {
            file.inode.rot(at: Int(entry.offset) + RecordHeader.length + 4)
            return true
        }
        let start = entry.offset / ReadProbe.sector * ReadProbe.sector
        guard start > 0, start + ReadProbe.sector <= volume.head.end,
            file.inode.badRange.withLock({ $0.isEmpty })
        else { return false }
        file.inode.badRange.withLock { $0 = start..<start + ReadProbe.sector }
        world.coverage.count("bad sectors")
        return true
    }

    /// Returns whether every replica has a file damaged, which is an exception.
    func hasLostFile(in id: VolumeID) -> Bool {
        let all = replicas(of: [id]).map { Set($0.volume.damagedKeys) }
        guard let first = all.first, !all.reduce(first, { $0.intersection($1) }).isEmpty,
            world.machines.allSatisfy({ $0.server != nil })
        else { return false }
        site.losses.note(.noCurrentMember, for: id)
        return true
    }
}
