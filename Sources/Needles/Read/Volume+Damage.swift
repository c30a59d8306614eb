package import Model
internal import Synchronization

extension Volume {
    /// Damaged files that a volume lists; more are found by reading them, or by a scrub.
    static let listedDamagedFiles = 4096

    /// Files that were found damaged when the volume was opened or its index was rebuilt, and have not been
    /// overwritten or deleted since.
    ///
    /// A cookie that was lost with the record is given as 0.
    package var damagedFiles: [FileID: String] {
        var files: [FileID: String] = [:]
        for (key, file) in state.withLock({ $0.damagedFiles }) {
            files[FileID(volume: id, key: key, cookie: file.cookie ?? 0)] =
                "at offset \(file.offset) expected a needle, found \(file.found)"
                + (file.cookie == nil ? "; its cookie is not known" : "")
        }
        return files
    }

    /// Bytes of the data file that recovery found unreadable or missing, and could not account for record by
    /// record: files may be missing, outdated or back from deletion.
    ///
    /// Kept in the index until an operator marks the volume writable.
    package var lostBytes: UInt64 { state.withLock { $0.counts.damagedBytes } }

    /// Stops reporting ``lostBytes``, also after a restart: an operator has taken note.
    func acceptDamage() {
        let isChanged = state.withLock { state in
            guard state.readOnly?.isFault != true, state.isDamaged || state.counts.damagedBytes > 0
            else { return false }
            state.isDamaged = false
            state.counts.damagedBytes = 0
            state.checkpointQueued = true
            return true
        }
        if isChanged { queueCheckpoint() }
    }

    /// Whether the newest record of a key lies behind an offset: the file was stored again.
    package func hasRecord(of key: NeedleKey, behind offset: UInt64) -> Bool {
        (try? locate(key)).map { $0.1.offset > offset } ?? false
    }
}

extension Volume.State {
    /// Stops listing files as damaged that were overwritten or deleted.
    mutating func forgetDamage(of changes: CommitBatch.Changes) {
        if let key = damagedLast?.file.key, changes[key] != nil { damagedLast = nil }
        guard !damagedFiles.isEmpty else { return }
        changes.forEach { key, _ in damagedFiles[key] = nil }
    }

    /// Makes the volume read-only until it is compacted or marked writable.
    mutating func freezeForDamage(_ reason: String) {
        isDamaged = true
        readOnly = Volume.ReadOnlyState(
            reason:
                "\(reason); the other needles are served; weed compact makes the volume writable again",
            isDamage: true)
    }
}
