import BucketMessages
package import Bytes
package import Model
package import ReplicaControl
import Replication

/// What `weed mirror resolve` does with one key.
///
/// "The site" is the standby or fenced site whose differences from the primary are being resolved.
package enum Resolution: Sendable, CaseIterable {
    /// The site's file goes to the primary.
    case copied
    /// The site's delete goes to the primary.
    case deleted
    /// The primary's state wins, and the site's file is saved.
    case saved
    /// The site's file is given up without being saved.
    case discarded
    /// The site's delete is given up, so that the primary's file comes back.
    case revived
    /// The site's delete is the later change, but is only listed, because the primary's files must
    /// stay.
    case unapplied
    /// The site's file is saved, because the primary may have had it, and deleted it.
    case uncertain
}

/// Receives the files that lose in a resolution, and the outcome for each key; calls do not
/// overlap.
package protocol ResolutionOutput: Sendable {
    /// Saves a record, or the piece at `offset` of a larger one.
    func save(
        _ piece: PeerReadReply.Piece, at offset: UInt64, of volume: VolumeID, isFromPrimary: Bool)
        throws(StepError)
    /// Saves the next bytes of an object; one that does not reach its size is not kept.
    func save(
        _ bytes: ByteBuffer, at offset: UInt64, of object: ResolvedObject, isFromPrimary: Bool)
        throws(StepError)
    /// Makes the saved files and the notes durable.
    func sync() throws(StepError)
    func note(_ resolution: Resolution, of file: FileID)
    func note(_ resolution: Resolution, of object: ResolvedObject)
}

/// Settles the differences of one volume between a standby or fenced site and the primary.
struct VolumeResolver {
    /// What is known about when the sites stopped being equal; an unknown time counts as infinitely
    /// long ago.
    struct History {
        /// A time at which all of the site's files came from the primary; see ``Verdict``.
        var trustedAt: Duration?
        /// Later records on a fenced site may not have been copied.
        var ownSince: Duration?
        /// Later records on the primary come from its own clients.
        var primarySince: Duration?
        /// The primary knows that it once had the changes from before this time.
        var copiedUpTo: Duration?
        /// The primary had no file with a larger key when it was promoted.
        var keyAtPromotion: NeedleKey?
    }

    /// The replica on the standby or fenced site.
    let own: SiteReplica
    /// The primary's replica, if it has the same volume.
    let primary: SiteReplica?
    /// Whether the primary has the volume, or would be given it.
    let canCopy: Bool
    /// Whether all files count as the site's own, because the primary knew nothing of the volume.
    let isWhole: Bool
    /// The bucket whose names or chunks the volume has, if any are kept.
    let bucket: BucketResolver?
    let history: History
    let isFenced: Bool
    /// The generation of the primary.
    let generation: UInt64
    let options: Resolver.Options
    let output: any ResolutionOutput
    let throttle: Throttle
    /// Whether to settle only the objects that are displaced on the primary.
    var takesOnlyDisplaced = false

    /// Resolves every key that differs, and throws if files were changing or could not be read.
    func run() async throws(StepError) {
        var total = FileCopier.Outcome()
        // A bucket fails its requests without its descriptor, which is better than a short listing.
        let last = bucket?.holdsNames == true ? [RecordKey.descriptor] : []
        var hasSavedDisplaced = false
        try await own.forEachDifference(from: primary) { rows throws(StepError) in
            let keys = rows.map(\.key).filter { !last.contains($0) }
            total.add(try await resolve(keys, &hasSavedDisplaced))
            total.applied = []
        }
        if total.missed == 0 { total.add(try await resolve(last, &hasSavedDisplaced)) }
        guard total.missed == 0 else { throw StepError(.stale, "its files keep changing") }
        guard total.damaged.isEmpty else {
            throw StepError(
                .refused,
                "\(Quantity.count(total.damaged.count, "file")) cannot be read: see `weed volume verify`"
            )
        }
    }

    /// Returns what to do with a key, or `nil` if the mirror process can be left to deal with it.
    ///
    /// `mine` are the states on the site, and `theirs` those on the primary. If `isRepaired`, the
    /// primary's file is an earlier version that a bucket's check has stored again.
    private func decide(
        _ key: NeedleKey, _ mine: KeyStates, _ theirs: KeyStates, isRepaired: Bool = false
    ) -> Resolution? {
        let file = mine.file(key)
        let other = theirs.file(key)
        guard let state = mine[key] else { return nil }
        guard file?.content != other?.content else {
            let canRepair = other?.isDamaged == true && !state.isDamaged
            return canRepair && options.keeps && !isFenced ? .copied : nil
        }
        // An unknown time counts as being after the limit, and so does any time if the limit is
        // unknown.
        func isAfter(_ time: Duration?, _ limit: Duration?) -> Bool {
            time.flatMap { time in limit.map { time > $0 } } ?? true
        }
        let isDisputed =
            file != nil
            && Verdict(key, standby: mine, primary: theirs, trustedAt: history.trustedAt)
                == .disputed
        let wins: Bool
        if !isFenced {
            guard isDisputed else { return nil }
            if options.sparesVacuumed, !isWhole, theirs[key] == nil, theirs.wasRewritten,
                isAfter(theirs.tombstonesSince, history.primarySince)
            {
                return .uncertain
            }
            // In a volume that the primary was just given, any record comes from its clients, and
            // wins.
            wins = isWhole ? theirs[key] == nil : other == nil || other?.cookie == state.cookie
        } else if isWhole || isAfter(mine.time(of: state), history.ownSince) {
            if file != nil, options.keeps, mayBeDeleted(key, on: theirs) {
                if !isAfter(mine.time(of: state), history.copiedUpTo) { return .saved }
                if options.choice == .keepUploads { return .uncertain }
            }
            wins =
                isRepaired
                || !(theirs[key].map { isAfter(theirs.time(of: $0), history.primarySince) } ?? false)
        } else {
            // The file was copied long ago, so the primary has either changed it or lost it. A version
            // from before the promotion is no change by its clients, however close the two times are.
            let isRolledBack =
                file != nil
                && theirs[key].map { !isAfter(theirs.time(of: $0), history.primarySince) } == true
            guard isDisputed || isRolledBack, primary != nil else { return nil }
            wins = false
        }
        guard options.keeps else { return file == nil ? .revived : .discarded }
        guard wins, canCopy else { return file == nil ? .revived : .saved }
        guard file == nil else { return .copied }
        return options.choice == .keep ? .deleted : .unapplied
    }

    /// Returns whether the primary may have had a file, deleted it, and dropped the tombstone in a
    /// vacuum.
    private func mayBeDeleted(_ key: NeedleKey, on theirs: KeyStates) -> Bool {
        guard !isWhole, theirs[key] == nil, let rewrittenAt = theirs.tombstonesSince else {
            return false
        }
        if let promotedAt = history.primarySince, rewrittenAt < promotedAt { return false }
        return bucket?.holdsNames == true || key <= (history.keyAtPromotion ?? .max)
    }

    /// Saves the displaced objects by their names, while the standby still has their chunks.
    private func saveDisplacedObjects() async throws(StepError) {
        guard let (names, own, primary) = try bucket?.forNames() else { return }
        try await VolumeResolver(
            own: own, primary: primary, canCopy: true, isWhole: false, bucket: names,
            history: history, isFenced: isFenced, generation: generation, options: options,
            output: output, throttle: throttle, takesOnlyDisplaced: true
        ).run()
    }

    /// Decides a batch of keys, saves the losing files, copies the winning ones, and notes the
    /// outcomes.
    private func resolve(_ keys: [NeedleKey], _ hasSavedDisplaced: inout Bool)
        async throws(StepError) -> FileCopier.Outcome
    {
        let mine = try await KeyStates(keys, on: own, throttle.environment)
        let theirs = try await KeyStates(
            keys.filter { mine[$0] != nil }, on: primary, throttle.environment)
        let open = keys.filter { decide($0, mine, theirs) != nil }
        let ownObjects = try await bucket?.objects(open, on: own) ?? [:]
        let otherObjects = try await bucket?.objects(open, on: primary) ?? [:]
        let displaced =
            try await bucket?.displaced(open.compactMap { ownObjects[$0] }, onPrimary: true) ?? []
        let plan = open.compactMap { key -> (key: NeedleKey, resolution: Resolution)? in
            let isDisplaced = ownObjects[key].map { displaced.contains($0.name) } ?? false
            guard isDisplaced || !takesOnlyDisplaced else { return nil }
            let isRepaired = otherObjects[key].map { $0.tag == $0.repairTag } ?? false
            var resolution = decide(key, mine, theirs, isRepaired: isRepaired)
            if let bucket {
                resolution = bucket.adapt(resolution, to: key, mine, theirs, canCopy: canCopy)
                let cannotTake = isDisplaced || ownObjects[key].map(bucket.canTake) == false
                if resolution == .copied, cannotTake {
                    resolution = .saved
                }
            }
            return resolution.map { (key: key, resolution: $0) }
        }
        func chosen(_ kinds: Resolution...) -> [NeedleKey] {
            plan.filter { kinds.contains($0.resolution) }.map(\.key)
        }
        var outcome = FileCopier.Outcome()
        var failed = Set<NeedleKey>()
        if !options.isDryRun {
            let replacesChunks = !isFenced && bucket?.holdsChunks == true && primary != nil
            if replacesChunks, !hasSavedDisplaced, !chosen(.saved).isEmpty {
                try await saveDisplacedObjects()
                hasSavedDisplaced = true
            }
            let unreadable = try await save(
                chosen(.saved, .uncertain), from: own, ownObjects, isPrimary: false)
            outcome.damaged = unreadable
            failed = Set(unreadable)
            if let primary {
                let given = chosen(.copied, .deleted)
                // The files that are about to be replaced are saved from the primary's least
                // damaged replica. A file that even this one cannot read is replaced unsaved,
                // because an intact version is better than none.
                let replaced = given.filter {
                    theirs.file($0) != nil && theirs[$0]?.content != mine[$0]?.content
                }
                _ = try await save(replaced, from: primary, otherObjects, isPrimary: true)
                try await bucket?.supplyChunks(
                    of: chosen(.copied).compactMap { ownObjects[$0] }, generation: generation)
                outcome.add(
                    try await copier(from: own, to: primary).copy(
                        chosen(.copied), deleting: chosen(.deleted), over: theirs))
                // The mirror process later overwrites the files of a fenced site, but never a
                // standby's disputed file. So that is replaced here.
                let taken =
                    isFenced ? [] : chosen(.saved, .discarded).filter { !failed.contains($0) }
                outcome.add(try await copier(from: primary, to: own).copy(taken, over: mine))
                failed.formUnion(Set(given + taken).subtracting(outcome.applied))
            }
        }
        for (key, resolution) in plan where !failed.contains(key) {
            if let bucket, let record = ownObjects[key] ?? otherObjects[key] {
                output.note(
                    resolution, of: ResolvedObject(record, in: own.entry.volume, of: bucket.name))
                continue
            }
            if let bucket, bucket.holdsNames, key == RecordKey.configuration, resolution != .copied,
                resolution != .deleted
            {
                throttle.environment.log(
                    "bucket \(bucket.name) keeps the primary's policy, CORS and expiry, without the changes "
                        + "that \(own.site.name) has made to them: check them with an S3 client",
                    isWarning: true)
            }
            output.note(
                resolution,
                of: FileID(
                    volume: own.entry.volume, key: key,
                    cookie: (mine.file(key) ?? theirs[key])?.cookie ?? 0))
        }
        // The list must be durable now, because the site forgets its deletes when it becomes the
        // standby.
        if !options.isDryRun, !chosen(.unapplied).isEmpty { try output.sync() }
        return outcome
    }

    private func copier(from source: SiteReplica, to target: SiteReplica) -> FileCopier {
        FileCopier(stream: RecordStream(source, throttle), target: target, generation: generation)
    }

    /// Saves files durably, and returns the keys of those that cannot be read.
    ///
    /// For the keys of `objects`, it saves the bytes to which the records refer.
    private func save(
        _ keys: [NeedleKey], from replica: SiteReplica, _ objects: [NeedleKey: NameRecord],
        isPrimary: Bool
    ) async throws(StepError) -> [NeedleKey] {
        guard !keys.isEmpty else { return [] }
        for record in keys.compactMap({ objects[$0] }) {
            guard let bucket else { continue }
            let object = ResolvedObject(record, in: replica.entry.volume, of: bucket.name)
            let isSaved = try await bucket.save(
                record, as: object, isFromPrimary: isPrimary, to: output)
            // The primary often lacks the data of a version that the site has replaced.
            guard !isSaved, !isPrimary else { continue }
            throttle.environment.log(
                "\(object.quoted) is not saved, because \(replica.site.name) lacks its data",
                isWarning: true)
        }
        var damaged: [NeedleKey] = []
        let files = keys.filter { objects[$0] == nil }
        let replaced = try await RecordStream(replica, throttle).deliver(files) {
            pieces, offset throws(StepError) in
            damaged += pieces.filter { $0.condition == .damaged }.map(\.key)
            for piece in pieces where piece.condition == .present {
                try output.save(
                    piece, at: offset, of: replica.entry.volume, isFromPrimary: isPrimary)
            }
        }
        guard replaced == 0 else { throw StepError(.stale, "a file changed while it was saved") }
        try output.sync()
        return damaged
    }
}
