import Model
import Platform
import Locks

/// Whether a replica refuses changes until the leader activates it.
package enum VolumeHold: UInt8, Sendable {
    /// Changes are accepted.
    case none
    /// Changes are refused, even after a restart.
    case sealed
}

extension Volume {
    /// The current hold; reading it takes no lock.
    package var hold: VolumeHold {
        VolumeHold(rawValue: held.load(ordering: .sequentiallyConsistent)) ?? .none
    }

    /// Writes the marker file without changing ``hold``, so that the volume next opens sealed.
    ///
    /// Blocks. Does nothing in a directory that cannot be written.
    package func sealAtNextOpen() throws(NeedleError) {
        try unlessMoved { () throws(NeedleError) in
            do throws(DiskError) {
                try VolumeHold.createHoldFile(paths, on: environment.disk)
            } catch {
                guard error.isPermission else { throw NeedleError(error) }
            }
        }
    }

    /// Accepts changes again, but keeps any marker file, which seals the volume when it is next
    /// opened.
    package func releaseHold() {
        let before = held.exchange(VolumeHold.none.rawValue, ordering: .sequentiallyConsistent)
        changeSignal.raise()
        if before != VolumeHold.none.rawValue { environment.onChange() }
    }

    /// Accepts changes again, and removes the marker file.
    ///
    /// Blocks.
    package func resume() throws(NeedleError) {
        try changeHoldFile { () throws(DiskError) in
            guard environment.disk.exists(paths.held) else { return }
            try environment.disk.remove(paths.held)
            try environment.disk.syncDirectory(paths.directory)
        }
        held.store(VolumeHold.none.rawValue, ordering: .sequentiallyConsistent)
        changeSignal.raise()
        environment.onChange()
    }

    private func changeHoldFile(_ body: () throws(DiskError) -> Void) throws(NeedleError) {
        try unlessMoved { () throws(NeedleError) in try disk(body) }
    }

    /// Syncs all acknowledged changes, regardless of the store's sync mode.
    ///
    /// Blocks.
    package func makeDurable() throws(NeedleError) {
        try settle()
        try syncIfDirty()
    }
}

extension VolumeHold {
    /// Durably creates the marker file of a sealed volume.
    static func createHoldFile(_ paths: VolumePaths, on disk: any Disk) throws(DiskError) {
        if !disk.exists(paths.held) { try disk.open(paths.held, .createOrTruncate).sync() }
        // Sync even if the file existed, because an earlier attempt may have failed here.
        try disk.syncDirectory(paths.directory)
    }
}
