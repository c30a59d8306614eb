import Allocation
import BucketMessages
import Bytes
import Mirror
import Model
import ReplicaControl

@testable import Needles

/// Checks invariants 9 to 13 of `docs/internals/mirror.md` on the disks of both sites.
final class MirroredBucketChecker {
    typealias Name = BucketChecker.Name

    /// Both sites as they were before a resolution.
    struct Before {
        /// An object of the old primary.
        struct Upload {
            let name: Name
            let record: NameRecord
            let content: [UInt8]
            /// Whether the object may be saved instead of being copied.
            let mayLose: Bool
            /// Whether the primary has used the id of one of the object's volumes otherwise.
            let hasTakenVolume: Bool
        }

        let primary: SimulatedSite
        var uploads: [Upload] = []
        var kept: [(name: Name, record: NameRecord, isOwn: Bool)] = []
        var descriptors: [BucketName: UInt64] = [:]
    }

    private unowned let mirror: MirrorWorld
    /// The takeover that has not been resolved, with the tags that the site had of each bucket.
    private var takeover: (site: SimulatedSite, at: UInt64, tags: [BucketName: Set<UInt64>])?
    private var saving: [UInt8] = []
    private var saved: [Name: [[UInt8]]] = [:]
    /// Whether all that clients were told must still fit one order.
    private(set) var hasOneHistory = true

    init(_ mirror: MirrorWorld) { self.mirror = mirror }

    private func buckets(on site: SimulatedSite) -> [StoredBucket] {
        BucketRun.buckets.map { StoredBucket($0, on: site) }
    }

    private func fail(_ invariant: Int, _ name: Name, _ text: String) {
        mirror.fail(
            invariant, "\(name.bucket)/\(String(decoding: name.name, as: UTF8.self)) \(text)")
    }

    /// Invariant 10: clients have seen one bucket so far, whichever site was the primary.
    func endHistory() {
        guard exchange(&hasOneHistory, with: false) else { return }
        for bucket in BucketRun.buckets { mirror.world.buckets?.checker.checkHistories(of: bucket) }
    }

    /// Invariant 9: no site has the names of two buckets of one name.
    func checkOneBucketOfEachName() {
        for bucket in mirror.sites.flatMap(buckets) {
            let filled = bucket.volumes.names.count { id in
                bucket.members(of: id).contains { $0.volume.info.files > 0 }
            }
            if filled > 1 { mirror.fail(9, "site \(bucket.site.name) has \(bucket.name) twice") }
        }
    }

    /// Invariants 10 and 11: every name has its data, unless a check has `reported` it.
    func checkData(on site: SimulatedSite, except reported: Set<Name>, invariant: Int) {
        for bucket in buckets(on: site) {
            for record in bucket.records() where !bucket.isAway(record) {
                let name = Name(bucket: bucket.name, name: record.name)
                mirror.count("names checked for their data")
                guard bucket.content(of: record) == nil, !reported.contains(name) else { continue }
                fail(invariant, name, "lacks its data on site \(site.name)")
            }
        }
    }

    /// Invariant 11: a takeover leaves no upload of the old primary.
    func checkUploads(on site: SimulatedSite) {
        for bucket in buckets(on: site) {
            for record in bucket.records(in: RecordKey.uploads) where record.kind == .part {
                guard bucket.content(of: record)?.first == mirror.partner(of: site).name.utf8.first
                else { continue }
                mirror.fail(11, "site \(site.name) has an upload of its old primary")
            }
        }
    }

    /// Invariant 10: a standby that is in sync has exactly the primary's records.
    func checkEquality() {
        guard let primary = mirror.primary else { return }
        for (one, other) in zip(buckets(on: primary), buckets(on: mirror.partner(of: primary)))
        where !one.volumes.names.isEmpty && one.records() != other.records() {
            mirror.fail(10, "the sites differ in bucket \(one.name)")
        }
    }

    /// Invariant 13: no gateway deletes a chunk of an object, and no sweep one that `resolve` needs.
    func checkDeletion(of chunk: FileID, by request: HostRequest, on site: SimulatedSite) {
        var sites = [site]
        if case .deleteFiles(_, nil) = request.operation, takeover?.site === site {
            sites.append(mirror.partner(of: site))
        }
        for record in sites.flatMap({ StoredBucket(request.bucket, on: $0).records() })
        where record.extents.contains(where: {
            $0.first.volume == chunk.volume && $0.keys.contains(chunk.key)
        }) {
            fail(13, Name(bucket: request.bucket, name: record.name), "loses its chunk \(chunk)")
        }
    }

    /// Invariant 16: a standby stores no name before its data, unless the source has lost that too.
    func checkArrival(of record: NameRecord, in volume: Volume, on site: SimulatedSite) {
        // That plant has this effect too, but has to show its other ones.
        guard site.plant != .bucketsAreOrdinary else { return }
        guard site.state.role == .standby, let bucket = volume.kind.bucket else { return }
        for chunk in record.extents.flatMap(\.chunks) {
            // A name can be under way for so long that the delete of its chunks overtakes it.
            let hasArrived =
                site.copiedChunks[chunk.volume]?.contains(chunk.key) == true
                || site.world.servers(with: chunk.volume).contains {
                    (try? $0.volumes[chunk.volume]?.isKnown(chunk.key)) == true
                }
            let isOnSource = mirror.partner(of: site).currentServers(of: chunk.volume).contains {
                server in
                server.volumes[chunk.volume].flatMap { server.peek(chunk.key, in: $0) } != nil
            }
            mirror.count("chunks checked when their name arrived")
            if !hasArrived, isOnSource {
                fail(
                    16, Name(bucket: bucket, name: record.name), "arrives before its chunk \(chunk)"
                )
            }
        }
    }

    // MARK: The way back

    /// Invariant 12: a primary is sent no delete of a chunk, and no upload, seal or time of a sweep.
    func checkCopy(_ request: CopyRequest, to site: SimulatedSite) {
        guard site.state.role == .primary, request.generation == site.state.generation else {
            return
        }
        for piece in request.files.map(\.piece) {
            let isLocal =
                RecordKey.uploads.contains(piece.key)
                || [RecordKey.seal, RecordKey.sweep].contains(piece.key)
            if site.holdsNames(request.volume)
                ? isLocal : site.holdsChunks(request.volume) && piece.condition == .absent
            {
                mirror.fail(12, "the primary gets key \(piece.key) of volume \(request.volume)")
            }
        }
    }

    func beginTakeover(by site: SimulatedSite) {
        endHistory()
        let now = World.origin + site.world.now + site.world.machines[0].clockOffset
        takeover = (site, UInt64(now) * 1000, tags(on: site))
    }

    /// Notes what a standby has when it is asked to take over, since the mirror copies until then.
    func willPromote(_ site: SimulatedSite) {
        guard takeover?.site === site, site.state.role == .standby else { return }
        takeover?.tags = tags(on: site)
    }

    private func tags(on site: SimulatedSite) -> [BucketName: Set<UInt64>] {
        var tags: [BucketName: Set<UInt64>] = [:]
        for bucket in buckets(on: site)
        where bucket.volumes.names.isEmpty || !bucket.nameMembers.isEmpty {
            tags[bucket.name] = Set(bucket.records().map(\.tag))
        }
        return tags
    }

    func save(_ bytes: ByteBuffer, at offset: UInt64, of object: ResolvedObject) {
        saving = Array(saving.prefix(Int(offset))) + Array(bytes.readableBytesView)
        guard saving.count == object.size else { return }
        saved[Name(bucket: object.bucket, name: object.name), default: []].append(saving)
    }

    func beginResolution(of site: SimulatedSite) -> Before {
        endHistory()
        var before = Before(primary: mirror.partner(of: site))
        guard let takeover else { return before }
        for (old, new) in zip(buckets(on: site), buckets(on: before.primary)) {
            before.descriptors[new.name] = new.record(RecordKey.descriptor)?.tag
            let isSame =
                (old.volumes.names == new.volumes.names
                    && before.descriptors[new.name] == old.record(RecordKey.descriptor)?.tag)
            let isRewritten = new.site.world.coverage.counts["compactions"] != nil
            for record in old.records() {
                guard let content = old.content(of: record) else { continue }
                let isTaken = record.extents.map(\.first.volume).contains {
                    new.site.world.register.catalog[$0] != nil && !new.volumes.data.contains($0)
                }
                let hasChanged = hasChanged(record.name, in: new, since: takeover.at)
                before.uploads.append(
                    .init(
                        name: Name(bucket: old.name, name: record.name), record: record,
                        content: content, mayLose: !isSame || isRewritten || isTaken || hasChanged,
                        hasTakenVolume: isTaken))
            }
            before.kept += new.records().map {
                (
                    Name(bucket: new.name, name: $0.name), $0,
                    new.content(of: $0)?.first == new.site.name.utf8.first
                )
            }
        }
        return before
    }

    /// Returns whether a client may have changed a name; a copy of the last second looks like that too.
    private func hasChanged(_ name: [UInt8], in bucket: StoredBucket, since time: UInt64) -> Bool {
        if let record = bucket.object(name), [record.tag, ~record.tag].contains(record.repairTag) {
            return false
        }
        return bucket.nameMembers.contains {
            ((try? $0.volume.keyState(RecordKey.object(name)))?.appendTime ?? 0) + 1_000_000_000
                > time
        }
    }

    /// Invariant 12: the old primary's objects come back with their data or are saved, and the new
    /// primary keeps its own.
    func checkResolution(_ before: Before, _ choice: Resolver.Choice) {
        guard let takeover = takeover.take() else { return }
        for upload in before.uploads where choice != .discard {
            let bucket = StoredBucket(upload.name.bucket, on: before.primary)
            let found = bucket.object(upload.name.name)
            if found.flatMap(bucket.content) == upload.content { continue }
            // The chunks of such a volume are saved as files, and the check reports the name.
            if upload.hasTakenVolume, found?.tag == upload.record.tag { continue }
            let wasCopied = takeover.tags[bucket.name]?.contains(upload.record.tag) ?? true
            let isSaved = saved[upload.name]?.contains(upload.content) == true
            if upload.mayLose, wasCopied || isSaved { continue }
            fail(12, upload.name, isSaved ? "is saved without a conflict" : "is lost")
        }
        for (name, record, isOwn) in before.kept {
            let found = StoredBucket(name.bucket, on: before.primary).object(name.name)
            if isOwn ? found?.tag != record.tag : found == nil && choice != .keep {
                fail(12, name, "is taken from the primary")
            }
        }
        for bucket in buckets(on: before.primary) {
            let tag = bucket.record(RecordKey.descriptor)?.tag
            if bucket.volumes.names.count > 1 || (before.descriptors[bucket.name] ?? tag) != tag {
                mirror.fail(12, "the primary has another bucket \(bucket.name)")
            }
        }
    }
}
