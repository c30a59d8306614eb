import BucketMessages
import Bytes
package import Model
import ReplicaControl

/// Adapts the resolution of a volume to the bucket whose names or chunks it has.
///
/// "The site" is the standby or fenced site; see `docs/internals/mirror.md`.
struct BucketResolver {
    let name: BucketName
    private(set) var holdsNames: Bool
    var holdsChunks: Bool { !holdsNames }
    /// The site's names volume, unless it has lost or deleted that.
    private let names: CatalogEntry?
    private let site: SiteView
    private let primary: SiteView
    private let isFenced: Bool
    private let throttle: Throttle

    /// Returns `nil` for an ordinary volume.
    init?(
        _ row: CatalogEntry, _ replica: SiteReplica, site: SiteView, primary: SiteView,
        isFenced: Bool, _ throttle: Throttle
    ) async throws(StepError) {
        guard let name = CollectionKind(row.collection).bucket else { return nil }
        self.name = name
        self.site = site
        self.primary = primary
        self.isFenced = isFenced
        self.throttle = throttle
        holdsNames = row.collection == name.namesCollection
        names = holdsNames ? row : site.liveVolumes(inBucket: name.namesCollection).first
        // An ordinary collection can have the name of a bucket's data, but no marker.
        if !holdsNames, try await marker(on: replica) == nil { return nil }
    }

    private func marker(on replica: SiteReplica) async throws(StepError) -> PeerReadReply.Key? {
        try await KeyStates([BucketName.markerKey], on: replica, throttle.environment)
            .file(BucketName.markerKey)
    }

    /// Returns whether the primary has this very bucket or can be given it, and so may get its objects.
    ///
    /// `created` has the volumes that the primary was just given.
    func isShared(given created: Set<VolumeID>) async throws(StepError) -> Bool {
        guard let names, !created.contains(names.volume) else { return true }
        guard let row = primary.row(of: names.volume), row.condition != .deleted else {
            let wasDeleted = primary.row(of: names.volume)?.matches(names) == true
            return primary.liveVolumes(inBucket: names.collection).isEmpty
                && !(isFenced && wasDeleted)
        }
        guard row.matches(names), isFenced else { return row.matches(names) }
        // After a split, each site can have created a bucket of this name with this volume id.
        guard let own = try await marker(on: site.replica(of: names.volume)),
            let other = try await marker(on: primary.replica(of: names.volume))
        else { return true }
        return own.content == other.content || own.isDamaged || other.isDamaged
    }

    /// Returns what to do with a key, given the `usual` resolution of a file in its state.
    func adapt(
        _ usual: Resolution?, to key: NeedleKey, _ mine: KeyStates, _ theirs: KeyStates,
        canCopy: Bool
    ) -> Resolution? {
        guard let usual else { return nil }
        let file = mine.file(key)
        if holdsNames, RecordKey.objects.contains(key) { return usual }
        if holdsNames, key == RecordKey.configuration {
            // The removal of the last setting is a change like that of any other.
            return usual == .unapplied ? .deleted : usual
        }
        // A name on the primary may still refer to a chunk that the site has deleted.
        guard let file else { return nil }
        guard file.content != theirs.file(key)?.content else { return usual }
        // The mirror process overwrites a fenced site, but leaves a standby's disputed files.
        let givenUp: Resolution? = isFenced ? nil : .discarded
        if key == BucketName.markerKey {
            return canCopy && theirs.file(key) == nil ? .copied : givenUp
        }
        // Uploads, seals and the times of sweeps hold only on the site that has stored them.
        guard !holdsNames else { return givenUp }
        // Masters from a snapshot assign keys again, and an object on the primary needs its chunk.
        if let own = file.cookie, let other = theirs.file(key)?.cookie, own != other {
            return .saved
        }
        guard canCopy, usual != .copied else { return usual }
        // A chunk never changes, so a copy revives no object, and a sweep deletes a needless one.
        guard let other = theirs[key] else { return .copied }
        return other.isDeleted ? givenUp : usual
    }

    /// Returns whether the primary's volumes can take all of an object's chunks.
    func canTake(_ record: NameRecord) -> Bool {
        !isFenced
            || record.ownedChunks.allSatisfy { extent in
                guard let row = primary.row(of: extent.first.volume) else { return true }
                return (row.condition == .deleted) != (row.collection == name.dataCollection)
            }
    }

    /// Returns the resolver and the two replicas of the bucket's names, unless a site lacks that volume.
    func forNames() throws(StepError) -> (BucketResolver, own: SiteReplica, primary: SiteReplica)? {
        guard let names, let row = primary.row(of: names.volume), row.condition != .deleted,
            row.matches(names)
        else { return nil }
        var resolver = self
        resolver.holdsNames = true
        return (resolver, try site.replica(of: names.volume), try primary.replica(of: names.volume))
    }

    /// Returns the names of the objects that are *displaced* on one site: another file has a chunk's key there.
    func displaced(_ records: [NameRecord], onPrimary: Bool) async throws(StepError) -> Set<[UInt8]>
    {
        let view = onPrimary ? primary : site
        var chunks: [VolumeID: [(key: NeedleKey, cookie: UInt32, name: [UInt8])]] = [:]
        for record in records {
            for extent in record.ownedChunks {
                chunks[extent.first.volume, default: []] += extent.keys.map {
                    ($0, extent.first.cookie, record.name)
                }
            }
        }
        var found = Set<[UInt8]>()
        for (id, chunks) in chunks.sorted(by: { $0.key < $1.key }) where has(id, on: view) {
            guard let replica = try? view.replica(of: id) else { continue }
            for batch in chunks.batches(of: PeerRead.keyLimit) {
                let states = try await KeyStates(
                    batch.map(\.key), on: replica, throttle.environment)
                for chunk in batch {
                    guard let cookie = states.file(chunk.key)?.cookie else { continue }
                    if cookie != chunk.cookie { found.insert(chunk.name) }
                }
            }
        }
        return found
    }

    /// Copies the chunks of objects that are about to be copied, even those that the primary has deleted.
    func supplyChunks(of records: [NameRecord], generation: UInt64) async throws(StepError) {
        let extents = Dictionary(grouping: records.flatMap(\.ownedChunks), by: \.first.volume)
        for (id, extents) in extents.sorted(by: { $0.key < $1.key }) where has(id, on: site) {
            // A standby keeps a volume that is not resolved, so that a later run can still copy it.
            let isUsable = has(id, on: primary) && (try? primary.replica(of: id)) != nil
            guard isUsable || isFenced else { continue }
            let copier = FileCopier(
                stream: RecordStream(try site.replica(of: id), throttle),
                target: try primary.replica(of: id), generation: generation)
            for batch in extents.flatMap(\.keys).batches(of: PeerRead.keyLimit) {
                let states = try await KeyStates(
                    Array(batch), on: copier.target, throttle.environment)
                let lacking = batch.filter { states.file($0) == nil }
                guard try await copier.copy(lacking, over: states).missed == 0 else {
                    throw StepError(.stale, "the chunks in volume \(id) keep changing")
                }
            }
        }
    }

    private func has(_ id: VolumeID, on view: SiteView) -> Bool {
        view.row(of: id).map { $0.condition != .deleted && $0.collection == name.dataCollection }
            ?? false
    }

    /// Reads the records of those of the keys that are objects, and leaves out the unreadable ones.
    func objects(_ keys: [NeedleKey], on replica: SiteReplica?) async throws(StepError)
        -> [NeedleKey: NameRecord]
    {
        guard holdsNames, let replica else { return [:] }
        var records: [NeedleKey: NameRecord] = [:]
        _ = try await RecordStream(replica, throttle).readContents(
            of: keys.filter(RecordKey.objects.contains)
        ) { key, bytes in records[key] = try? NameRecord(decoding: bytes) }
        return records
    }

    /// Saves an object's bytes, and returns `false` if its own site lacks some of them.
    func save(
        _ record: NameRecord, as object: ResolvedObject, isFromPrimary: Bool,
        to output: any ResolutionOutput
    ) async throws(StepError) -> Bool {
        let view = isFromPrimary ? primary : site
        guard try await displaced([record], onPrimary: isFromPrimary).isEmpty else { return false }
        var offset: UInt64 = 0
        if record.contentSize == 0 {
            try output.save(.init(), at: 0, of: object, isFromPrimary: isFromPrimary)
        }
        for extent in record.extents {
            let id = extent.first.volume
            guard has(id, on: view) else { return false }
            let isWhole = try await RecordStream(view.replica(of: id), throttle).readContents(
                of: Array(extent.keys), stopsAtGap: true
            ) { _, bytes throws(StepError) in
                try output.save(bytes, at: offset, of: object, isFromPrimary: isFromPrimary)
                offset += UInt64(bytes.readableBytes)
            }
            guard isWhole else { return false }
        }
        return offset == record.storedSize
    }
}

/// One version of an object in a resolution.
package struct ResolvedObject: Sendable {
    package let bucket: BucketName
    package let name: [UInt8]
    package let size: UInt64
    /// The id of the object's record.
    package let id: FileID
    /// The number that tells this version from the others of its name.
    package let tag: UInt64

    init(_ record: NameRecord, in volume: VolumeID, of bucket: BucketName) {
        self.bucket = bucket
        name = record.name
        size = record.contentSize
        id = FileID(volume: volume, key: RecordKey.object(name), cookie: RecordKey.cookie)
        tag = record.tag
    }

    /// The bucket and the name in quotes, with control characters escaped.
    package var quoted: String {
        "\(bucket)/\(String(decoding: name, as: UTF8.self))".debugDescription
    }
}
