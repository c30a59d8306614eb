import Bytes
package import Model
import Locks

extension Volume {
    /// The maximum number of entries in a volume's damage list, ``damagedFiles``.
    package static let listedDamagedFiles = 4096

    /// The damage list: the files known to be damaged, each with a description of its damage.
    ///
    /// Recovery, reads, scrubs and compactions add files. A file is removed when it is overwritten,
    /// deleted or read intact. If the damage destroyed the cookie, the file id has cookie 0.
    package var damagedFiles: [FileID: String] {
        var files: [FileID: String] = [:]
        for (key, file) in state.withLock({ $0.damage.files }) {
            files[FileID(volume: id, key: key, cookie: file.cookie ?? 0)] =
                "at offset \(file.offset) expected a needle, found \(file.found)"
                + (file.cookie == nil ? "; its cookie is not known" : "")
        }
        return files
    }

    /// The keys of ``damagedFiles``, ascending; at most ``listedDamagedFiles``.
    package var damagedKeys: [NeedleKey] { state.withLock { Array($0.damage.files.keys) }.sorted() }

    /// The number of ``damagedFiles``, but at least one while the volume ``hasUnlistedDamage``.
    package var damagedFileCount: Int {
        state.withLock { max($0.damage.files.count, $0.damage.isTruncated ? 1 : 0) }
    }

    /// Whether the damage list has left out files, which only a whole pass finds again.
    package var hasUnlistedDamage: Bool { state.withLock { $0.damage.isTruncated } }

    /// Adds a file to the damage list, unless the file's record has been replaced meanwhile.
    func noteDamage(_ key: NeedleKey, _ file: Recovery.DamagedFile, in data: DataFile) {
        if file.offset < data.baseSize, let watch = data.thin?.base.watch,
            (try? data.thin?.table.row(key))?.isDamaged != true
        {
            return watch.note(key, isIntact: false)
        }
        while true {
            let (watermark, isListable) = state.withLock { state in
                let hasRoom = state.damage.hasRoom(for: key)
                if !hasRoom { state.damage.markTruncated() }
                return (state.watermark, hasRoom && state.damage[key] == nil)
            }
            guard isListable, let (generation, entry) = try? locate(key),
                generation.data === data, entry.offset == file.offset, !entry.isDeleted
            else { return }
            let isSettled = state.withLock { state in
                // Check for a write of the key since the lookup. The in-memory maps would have that
                // write, unless there was a checkpoint or the index was replaced. In those two
                // cases, repeat the lookup.
                guard state.generation === generation, state.watermark == watermark else {
                    return false
                }
                let newest = state.recent[key] ?? state.flushing?[key] ?? entry
                if newest.isSameRecord(as: entry) { state.damage.add(key, file) }
                return true
            }
            guard isSettled else { continue }
            mayListDamage.store(true, ordering: .relaxed)
            return environment.onChange()
        }
    }

    /// Removes a file from the damage list because its record was read intact.
    ///
    /// `isFromDisk` says that the read bypassed the page cache. Without it, a file that is known to
    /// be intact only in the cache stays on the list.
    func noteIntact(_ key: NeedleKey, at offset: UInt64, isFromDisk: Bool = false) {
        let wasListed = state.withLock { state in
            guard let file = state.damage[key], file.offset == offset,
                isFromDisk || !file.isIntactInCache
            else { return false }
            return state.damage.remove(key)
        }
        if wasListed { environment.onChange() }
    }

    /// Verifies a whole record, including against its fingerprint (the file's hash in the index).
    ///
    /// `view`, if given, is read instead of `data`, for example to bypass the page cache. An I/O
    /// error counts as damage.
    func verdict(
        _ key: NeedleKey, _ entry: IndexEntry, in data: DataFile, through view: DataFile? = nil,
        bytes: ByteBuffer? = nil
    ) throws(NeedleError) -> DataFile.Verdict {
        var found = Volume.fingerprintFault
        do throws(NeedleError) {
            let verdict = try (view ?? data).verify(key, entry, bytes: bytes)
            guard case .intact(let needle) = verdict else { return verdict }
            if let file = provenCookieDamage(needle, entry) { return .damaged(file) }
            if matchesIndex(key, entry, in: data, data.summary(of: needle)) { return verdict }
        } catch .io(let reason) {
            found = reason
        }
        let cookie = try? (view ?? data).cookie(key, entry)
        return .damaged(Recovery.DamagedFile(cookie: cookie, offset: entry.offset, found: found))
    }

    /// Returns the listed damage if a client has asked for the file with the cookie that its
    /// metadata CRC has.
    ///
    /// Some change of the cookie explains every wrong metadata CRC, so the record alone proves
    /// nothing.
    func provenCookieDamage(_ needle: StoredNeedle, _ entry: IndexEntry) -> Recovery.DamagedFile? {
        guard let verified = needle.verifiedCookie,
            let file = state.withLock({ $0.damage[needle.id] })
        else { return nil }
        return file.offset == entry.offset && file.cookie == verified ? file : nil
    }

    /// The message for a record that fails ``matchesIndex(_:_:in:_:)``.
    static let fingerprintFault = "a header or field that does not match the fingerprint"

    /// Returns whether a record matches the fingerprint and append time in the index, or `true` if
    /// the index has none for it.
    ///
    /// SeaweedFS records have no metadata CRC, so only this check
    /// detects damage to their cookie or fields.
    func matchesIndex(
        _ key: NeedleKey, _ entry: IndexEntry, in data: DataFile,
        _ summary: @autoclosure () -> RecordSummary?
    ) -> Bool {
        guard !entry.isDeleted, state.withLock({ $0.tally != nil }),
            let newest = entry.summary != nil ? entry : try? summarizedEntry(key),
            newest.isSameRecord(as: entry),
            let indexed = newest.summary, indexed.fingerprint != KeyState.unknownFingerprint
        else { return true }
        return summary() == indexed || hasReplaced(data)
    }

    /// Whether an index rebuild met a gap (damage of unknown content), so files may be missing or
    /// stale.
    ///
    /// Cleared by ``markComplete()``, or when an operator marks the volume writable.
    package var isIncomplete: Bool {
        state.withLock { $0.isDamaged || $0.counts.wasRebuiltOverGap }
    }

    /// Durably forgets all gaps, and lifts the read-only state that they caused.
    ///
    /// Call this after the volume has been reconciled with a complete replica.
    ///
    /// Blocks.
    package func markComplete() throws(NeedleError) {
        guard isIncomplete || lostBytes > 0 else { return }
        let before = try exclusively { () throws(NeedleError) in
            if let refusal = self.state.withLock({ $0.restrictions.againstReconciling }) {
                throw .readOnly(self.id, reason: refusal.reason)
            }
            // Truncate a damaged tail now, or the next start would find it again.
            try self.prepareForChange()
            return self.state.withLock { state in
                defer { state.forgetGaps() }
                return (isDamaged: state.isDamaged, counts: state.counts)
            }
        }
        do throws(NeedleError) {
            try checkpoint()
        } catch {
            // Restore the in-memory state, or a retry would see no gaps and skip the checkpoint.
            state.withLock { state in
                state.isDamaged = before.isDamaged
                state.counts.damagedBytes = before.counts.damagedBytes
                state.counts.wasRebuiltOverGap = before.counts.wasRebuiltOverGap
            }
            throw error
        }
        state.withLock { state in
            state.damagedLast = nil
            state.restrictions[.damage] = nil
        }
        environment.onChange()
    }

    /// The number of unreadable or missing bytes that recovery could not attribute to any file.
    ///
    /// Writes and deletes in them are lost. The count is stored in the index until
    /// ``markComplete()`` is called or an operator marks the volume writable.
    package var lostBytes: UInt64 { state.withLock { $0.counts.damagedBytes } }

    /// Clears ``lostBytes`` and queues a checkpoint, because an operator has accepted the loss.
    func acceptDamage() {
        let isChanged = state.withLock { state in
            guard !state.restrictions.isFaulted, state.isDamaged || state.counts.damagedBytes > 0
            else { return false }
            state.forgetGaps()
            state.checkpointQueued = true
            return true
        }
        if isChanged { queueCheckpoint() }
    }

    /// Returns whether a key was written again after `offset`.
    ///
    /// Returns `false` if the lookup would wait for the disk.
    package func hasRecord(of key: NeedleKey, behind offset: UInt64) -> Bool {
        (try? locate(key, mayBlock: false)).map { $0.1.offset > offset } ?? false
    }
}

extension Volume.State {
    /// The size limit up to which a record on the damage list is verified again when the volume is
    /// opened.
    private static let reverifiedBytes: UInt32 = 1 << 20

    /// Removes overwritten and deleted files from the damage list, and adds those recorded as lost.
    /// - Returns: whether the list changed.
    mutating func updateDamage(
        after changes: StagedChanges, lost: [NeedleKey: Recovery.DamagedFile]
    ) -> Bool {
        if let key = damagedLast?.file.key, changes[key] != nil { damagedLast = nil }
        guard !damage.files.isEmpty || !lost.isEmpty else { return false }
        var isChanged = !lost.isEmpty
        changes.forEach { key, needle in
            if damage.remove(key) { isChanged = true }
            guard let file = lost[key], file.offset == needle.entry.offset, !needle.entry.isDeleted
            else { return }
            damage.add(key, file)
        }
        return isChanged
    }

    /// The damage list, and the changed and unreadable objects, which no scrub would find again.
    var damageToSave: DamageList.Saved {
        var saved = damage.saved
        for key in generation.data.thin?.base.watch?.changedKeys ?? []
        where saved.offsets[key] == nil && saved.offsets.count + 1 < Volume.listedDamagedFiles {
            saved.offsets[key] = DamageList.Saved.changedObject
        }
        if let offset = generation.data.thin?.base.watch?.failedOffset,
            saved.offsets[~offset] == nil, saved.offsets.count + 1 < Volume.listedDamagedFiles
        {
            saved.offsets[~offset] = DamageList.Saved.unreadableObject
        }
        return saved
    }

    /// Reloads the damage list of the last checkpoint, omitting files that are now intact.
    ///
    /// Errors are ignored, because a later read or scrub finds the damage again.
    mutating func restoreDamage(_ builder: IndexBuilder) {
        savedDamage = (try? builder.index.damagedRecords()) ?? DamageList.Saved()
        if savedDamage.isTruncated { damage.markTruncated() }
        for (key, offset) in savedDamage.offsets.sorted(by: { $0.key < $1.key }) {
            if offset == DamageList.Saved.unreadableObject, ~key < builder.data.baseSize {
                builder.data.thin?.base.watch?.suspect(~key)
                continue
            }
            if offset == DamageList.Saved.changedObject {
                builder.data.thin?.base.watch?.note(key, isIntact: false)
                continue
            }
            guard let entry = try? builder.entry(key), entry.offset == offset, !entry.isDeleted
            else { continue }
            let isCheap = entry.size <= Self.reverifiedBytes && !builder.data.isInBase(entry)
            switch isCheap ? try? builder.data.verify(key, entry) : nil {
            case .intact?: break
            case .damaged(let file)?: damage.add(key, file)
            case nil:
                let file = Recovery.DamagedFile(
                    cookie: try? builder.data.cookie(key, entry), offset: offset,
                    found: "damage before the volume was opened")
                damage.add(key, file)
            }
        }
    }

    mutating func forgetGaps() {
        isDamaged = false
        counts.damagedBytes = 0
        counts.wasRebuiltOverGap = false
    }

    /// Makes the volume read-only until it is compacted or marked writable.
    mutating func freezeForDamage(_ reason: String) {
        isDamaged = true
        let consequence =
            counts.doubtfulEnd > 0
            ? "only files behind the damage are served, until the volume is marked writable"
            : "the other files are served, and the volume takes writes once it is marked writable or compacted"
        restrictions[.damage] = .init(reason: "\(reason); \(consequence)")
    }
}
