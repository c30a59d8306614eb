package import Model
package import Platform
internal import Synchronization

/// What a server needs to keep shards in the store's directories, and to make replicas from them.
extension VolumeStore {
    /// Sets the number of volume slots that the shards of a directory take.
    package func setShardSlots(_ count: Int, inDirectory number: Int) {
        space.usage.setShardSlots(count, inDirectory: number)
    }

    /// Returns a directory's disk, whose calls are watched for stalls.
    package func monitoredDisk(ofDirectory number: Int) -> any Disk { environment(number).disk }

    /// Returns the free bytes above the floor, or 0 if the directory takes no new data.
    package func usableBytes(inDirectory number: Int) -> UInt64 {
        let reading = space.readings[number]
        let isOpen = !closedDirectories.contains(directoryIDs[number])
        return isOpen && reading.status.problem == nil ? reading.usable : 0
    }

    /// Measures a directory after a write beside the volumes, so that a full disk is noticed in time.
    ///
    /// Blocks.
    package func measureDirectory(_ number: Int) { space.measure(number) }

    /// Creates a sealed replica of about `bytes` with the records that `fill` writes.
    ///
    /// Blocks. The replica appears only when it is complete and durable.
    package func build(
        _ name: VolumeName, diskType: String, bytes: UInt64,
        _ fill: (inout DataFileWriter) throws -> Void
    ) throws -> Volume {
        let id = name.id
        if let place = space.outOfReach {
            throw NeedleError.invalid(
                "refusing to build volume \(id), which could create a duplicate: \(place), or "
                    + "without that directory")
        }
        let (number, _) = try take(
            id, collection: name.collection, diskType: diskType, bytes: bytes)
        _ = table.state.withLock { $0.incoming.insert(id) }
        let result = Result {
            try Volume.build(
                paths: configuration.paths(number, name), environment: environment(number),
                diskID: UInt32(number), diskType: configuration.directories[number].diskType, fill)
        }
        let isClosed = table.state.withLock { state in
            state.slots[id] = try? .open(result.get())
            state.incoming.remove(id)
            return state.isClosed
        }
        if isClosed { try result.get().close() }
        changed()
        return try result.get()
    }
}
