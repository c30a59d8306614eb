import Allocation
import BucketMessages
import Model
import ReplicaControl

@testable import BucketStorage
@testable import Cluster
@testable import DiskSupport
@testable import Needles

/// Checks the invariants of `docs/design/buckets.md`, whose numbers it reports plus 100.
final class BucketChecker {
    /// The exceptions of the guarantees for files, after which only invariant 3 holds for a bucket.
    enum Exception: String {
        case noCurrentMember = "every member lost or restored"
        case command = "a command that may lose changes"
        case staleMerge = "a merge of names that differ"
        case loneReplica = "a replica on its own"
        case lostMasters = "masters that lack a volume's history"
        case lostFile = "damage to the last copy"
    }

    struct Name: Hashable {
        let bucket: BucketName
        let name: [UInt8]
    }

    private struct File: Hashable {
        let volume: VolumeID
        let key: NeedleKey
    }

    private unowned let site: BucketSite
    private var histories: [(name: Name, history: NameHistory)] = []
    private var excused: Set<BucketName> = []
    private var deleted: Set<File> = []
    private var damaged: Set<File> = []
    /// The content of each version, which is its position plus 1.
    var contents: [[UInt8]] = []
    var versions: [String: NameHistory.Version] = [:]

    init(_ site: BucketSite) { self.site = site }

    private var world: World { site.world }

    func fail(_ invariant: Int, in bucket: BucketName, _ text: @autoclosure () -> String) {
        if invariant == 3 || !isExcused(bucket) {
            world.fail(100 + invariant, "bucket \(bucket): \(text())")
        }
    }

    func history(of name: Name) -> NameHistory {
        if let known = histories.first(where: { $0.name == name }) { return known.history }
        histories.append((name, NameHistory()))
        return history(of: name)
    }

    func names(in bucket: BucketName) -> [[UInt8]] {
        histories.filter { $0.name.bucket == bucket }.map(\.name.name)
    }

    // MARK: Exceptions

    func isExcused(_ bucket: BucketName) -> Bool { excused.contains(bucket) }

    func excuse(_ id: VolumeID, by exception: Exception) {
        guard let bucket = site.collections[id].flatMap(BucketName.init(collection:)),
            !isExcused(bucket)
        else { return }
        // What has happened so far must still be right.
        checkHistories(of: bucket)
        excused.insert(bucket)
        world.tell("bucket \(bucket) is excused by \(exception.rawValue)")
        world.coverage.count("buckets excused by \(exception.rawValue)")
    }

    func note(_ request: JobRequest, for id: VolumeID) {
        switch request {
        case .delete, .forget, .accept, .remove(_, .force, _), .remove(_, _, isTool: true),
            .discardShards, .decode(force: true):
            excuse(id, by: .command)
        default: break
        }
    }

    func noteMerge(of id: VolumeID) {
        // Chunks never change, so a merge of data can at most bring back unused ones.
        guard let history = world.oracle.volumes[id],
            BucketName.holdsNames(world.name(of: id).collection)
        else { return }
        if world.leader?.scheduler.running[id]?.kind == .merge
            || (world.oracle.haveClocksStepped && !history.rolledBack.isEmpty)
        {
            excuse(id, by: .staleMerge)
        }
    }

    /// Returns whether a server has answered for names although it is no member.
    func isStale(_ server: Server, for request: HostRequest) -> Bool {
        let id = request.volume
        guard let row = world.oracle.volumes[id]?.row else { return true }
        if server.status(id)?.phase == .single, row.stage != .deleted, world.isOnItsOwn(server, id)
        {
            excuse(id, by: .loneReplica)
        }
        return request.operation.isForNames
            && (row[server.machine.directory] != .member || row.stage == .deleted)
    }

    // MARK: 1, 2 and 4: histories

    /// A deletion claims that no name has an object.
    func noteDeletion(of bucket: BucketName) {
        world.coverage.count("bucket deletions")
        for (name, history) in histories where name.bucket == bucket {
            history.changes.append(NameHistory.Change(expected: 0, new: 0, began: world.now))
            history.changes.last?.end(.acknowledged, at: world.now)
        }
    }

    func checkHistories(of bucket: BucketName) {
        guard !isExcused(bucket) else { return }
        for (name, history) in histories where name.bucket == bucket {
            var text: String {
                "\(String(decoding: name.name.suffix(8), as: UTF8.self)): \(history.changes)"
            }
            if let read = history.reads.first(where: { !history.allows($0) }) {
                fail(
                    read.version == 0 ? 4 : 1, in: bucket,
                    "a read in \(read.span) has version \(read.version) of \(text)")
            }
            if !history.isLinearizable {
                fail(2, in: bucket, "no order explains the changes of \(text)")
            }
            world.coverage.count("checked changes of names", history.changes.count)
            world.coverage.count("checked reads of names", history.reads.count)
        }
    }

    // MARK: 5 and 6: files

    /// Reads a replica's records so that the engine notices no damage.
    private func records(in volume: Volume, on server: Server) -> [(
        key: NeedleKey, record: NameRecord
    )] {
        server.outage.bypassed {
            ((try? volume.liveKeys(in: RecordKey.uploadsAndObjects, limit: 4096).keys) ?? [])
                .compactMap { key in
                    guard let (generation, entry) = try? volume.locate(key) else { return nil }
                    return try? (key, NameRecord(stored: generation.data.read(key, entry)))
                }
        }
    }

    /// Returns the files of objects, and of the parts of open uploads.
    private func usedFiles(in volume: Volume, on server: Server) -> [File] {
        let all = records(in: volume, on: server)
        let open = all.filter { $0.record.kind == .openUpload }.map(\.key)
        return all.filter {
            $0.record.kind == .object || open.contains(RecordKey.upload(ofPart: $0.key))
        }
        .flatMap(\.record.allExtents).flatMap { extent in
            extent.keys.map { File(volume: extent.first.volume, key: $0) }
        }
    }

    private func replicas(of ids: Set<VolumeID>) -> [(volume: Volume, server: Server)] {
        ids.sorted().flatMap { id in
            world.servers(with: id).compactMap { server in server.volumes[id].map { ($0, server) } }
        }
    }

    func noteSubmission(of change: BucketChange, to volume: Volume) {
        guard !volume.holdsNames, change.content == nil, let bucket = volume.namedBucket,
            deleted.insert(File(volume: volume.id, key: change.id.key)).inserted
        else { return }
        for (names, server) in replicas(of: world.register.catalog.buckets[bucket].names) {
            checkFiles(of: names, on: server)
        }
    }

    func checkFiles(of names: Volume, on server: Server) {
        guard let bucket = names.namedBucket, server.isAlive,
            world.oracle.volumes[names.id]?.isUnprotected == false,
            world.soundMembers(of: names.id).contains(where: { $0 === server.machine }),
            let file = usedFiles(in: names, on: server).first(where: deleted.contains)
        else { return }
        fail(
            5, in: bucket,
            "\(server.name) has a record with the deleted file \(file.volume),\(String(file.key, radix: 16))"
        )
    }

    func checkSwept(_ bucket: BucketName) {
        let volumes = world.register.catalog.buckets[bucket]
        let used = Set(replicas(of: volumes.names).flatMap(usedFiles))
        for (volume, server) in replicas(of: volumes.data)
        where world.soundMembers(of: volume.id).contains(where: { $0 === server.machine }) {
            let keys = (try? volume.liveKeys(in: 1...NeedleKey.max, limit: 1 << 16).keys) ?? []
            guard let key = keys.first(where: { !used.contains(File(volume: volume.id, key: $0)) })
            else { continue }
            fail(
                6, in: bucket,
                "\(server.name) keeps the unused file \(volume.id),\(String(key, radix: 16))")
        }
    }

    // MARK: Damage

    /// Changes a byte of a record or chunk, of which another member has a copy.
    func damage(_ id: VolumeID, on server: Server) -> Bool {
        guard let volume = server.volumes[id], world.soundMembers(of: id).count > 1,
            let key = world.pick(
                from: (try? volume.liveKeys(in: 0...NeedleKey.max, limit: 4096).keys) ?? []),
            (try? volume.checkpoint()) != nil, server.isAlive,
            let (generation, entry) = try? volume.locate(key),
            generation.data.thin == nil, let file = generation.data.file as? SimulatedFile,
            damaged.insert(File(volume: id, key: key)).inserted
        else { return false }
        world.tell("key \(String(key, radix: 16)) is damaged")
        file.inode.rot(at: Int(entry.offset) + RecordHeader.length + 4)
        return true
    }

    /// Returns whether every replica has a file damaged, and if so excuses its bucket.
    func hasLostFile(in id: VolumeID) -> Bool {
        let all = replicas(of: [id]).map { Set($0.volume.damagedKeys) }
        guard let first = all.first, !all.reduce(first, { $0.intersection($1) }).isEmpty,
            world.machines.allSatisfy({ $0.server != nil })
        else { return false }
        excuse(id, by: .lostFile)
        return true
    }
}
