public import Model
internal import Platform
internal import Synchronization

extension Volume {
    /// Marks the volume read-only, or writable again, at an operator's wish.
    ///
    /// Not remembered over a restart; ``rememberReadOnly(_:canDelete:)`` does that. A volume whose disk
    /// failed stays as it is.
    public func setReadOnly(_ reason: String?, canDelete: Bool = true) {
        state.withLock { state in
            guard !state.restrictions.isFaulted else { return }
            guard let reason else { return state.restrictions.makeWritable() }
            // the operator's newer wish replaces the older
            state.restrictions[.remembered] = nil
            state.restrictions[.mark] = .init(reason: reason, canDelete: canDelete)
        }
        if reason == nil { acceptDamage() }
        // its files may be copied from here on
        if reason != nil { enqueue(.exclusive { self.giveBackRunway() }) }
        environment.onChange()
    }

    /// Writes into `.vif` whether the volume is read-only after the next start; durable when it
    /// returns.
    ///
    /// Blocks. Everything else the file says stays. Throws when the file cannot be read or written, and
    /// when it is no JSON: whatever it was meant to say is not overwritten.
    public func rememberReadOnly(_ isReadOnly: Bool, canDelete: Bool) throws(NeedleError) {
        // one at a time: each writes what it read a moment ago
        let result = maintenance.withLock { _ in
            Result { () throws(NeedleError) in
                try VolumeInfoFile.mark(
                    paths, on: environment.disk, isReadOnly: isReadOnly, canDelete: canDelete)
            }
        }
        try result.get()
    }

    /// Takes nothing more, because it is to be deleted; throws, and goes on, when it holds files.
    ///
    /// Blocks. What was queued before is written first, and counts; what comes later is refused: no
    /// write is answered whose file goes with the volume.
    func stopIfEmpty() throws(NeedleError) {
        try exclusively { () throws(NeedleError) in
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

    /// Takes nothing more, because it is to be deleted, unless it was written to since `info` was read.
    ///
    /// Blocks, like ``stopIfEmpty()`` and for the same reason. Returns whether it stopped.
    public func stop(unlessWrittenSince info: VolumeInfo) throws(NeedleError) -> Bool {
        try exclusively { () throws(NeedleError) in
            guard self.info.size == info.size else { return false }
            self.state.withLock {
                $0.restrictions[.removal] = .init(
                    reason: "its TTL has expired and it is being deleted")
            }
            return true
        }
    }
}
