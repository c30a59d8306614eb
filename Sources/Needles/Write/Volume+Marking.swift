package import Model
import Platform
import Locks

extension Volume {
    /// Marks the volume read-only, or writable if `reason` is `nil`.
    ///
    /// `canDelete` is whether the read-only volume still accepts deletes. Making the volume
    /// writable also acknowledges any data loss (`lostBytes`). After a disk failure, the volume
    /// stays read-only. Use `rememberReadOnly(_:canDelete:)` to persist the setting.
    public func setReadOnly(_ reason: String?, canDelete: Bool = true) {
        state.withLock { state in
            guard !state.restrictions.isFaulted else { return }
            guard let reason else { return state.restrictions.makeWritable() }
            // The new setting supersedes the one remembered in the `.vif` file.
            state.restrictions[.remembered] = nil
            state.restrictions[.mark] = .init(reason: reason, canDelete: canDelete)
        }
        if let successor { return successor.setReadOnly(reason, canDelete: canDelete) }
        if reason == nil { acceptDamage() }
        // Remove preallocated zeros, because a read-only volume may be about to be copied.
        if reason != nil { enqueue(.exclusive { self.trimPreallocation() }) }
        environment.onChange()
    }

    /// Durably records in the `.vif` metadata file whether the volume opens read-only, and whether
    /// it then accepts deletes.
    ///
    /// Blocks. Other fields are preserved. Throws if the file cannot be read or written, and
    /// refuses to overwrite a file that is not valid JSON.
    package func rememberReadOnly(_ isReadOnly: Bool, canDelete: Bool) throws(NeedleError) {
        // The lock makes this read-modify-write atomic.
        let result = maintenance.withLock { _ in
            Result { () throws(NeedleError) in
                try unlessMoved { () throws(NeedleError) in
                    try VolumeInfoFile.mark(
                        paths, on: environment.disk, isReadOnly: isReadOnly, canDelete: canDelete)
                }
            }
        }
        try result.get()
    }

    /// Stops writes to an empty volume so that it can be deleted; throws if it has live files.
    ///
    /// Blocks. Queued writes are committed before the check, so no acknowledged file is deleted
    /// with the volume.
    func stopIfEmpty() throws(NeedleError) {
        try exclusively { () throws(NeedleError) in
            guard self.successor == nil else { throw .closed(self.id) }
            let files = self.state.withLock { state in
                let files = state.counts.files - min(state.counts.deletes, state.counts.files)
                if files == 0 {
                    state.restrictions[.removal] = .init(reason: "it is empty and being deleted")
                }
                return files
            }
            if files > 0 { throw .notEmpty(self.id, files: files) }
        }
    }

    /// Stops writes to an expired volume so that it can be deleted, unless its size has changed
    /// since `info` was taken.
    ///
    /// Blocks until queued writes are committed. Returns whether the volume was stopped.
    package func stop(unlessWrittenSince info: VolumeInfo) throws(NeedleError) -> Bool {
        try exclusively { () throws(NeedleError) in
            guard self.info.size == info.size, self.successor == nil else { return false }
            self.state.withLock {
                $0.restrictions[.removal] = .init(
                    reason: "its TTL has expired and it is being deleted")
            }
            return true
        }
    }
}
