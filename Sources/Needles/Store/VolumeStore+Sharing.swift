package import Model
package import Platform
import Locks

/// What a server needs to keep shards in the store's directories, and to make replicas from them.
extension VolumeStore {
    /// Sets the volume slots that a directory's shards take, and the most bytes of one encoding.
    package func setShards(slots: Int, largestSet: UInt64, inDirectory number: Int) {
        space.usage.setShards(slots: slots, largestSet: largestSet, inDirectory: number)
    }

    /// Returns the space that a directory offers, as it was last measured; none if it is drained.
    package func space(inDirectory number: Int) -> SpaceReport {
        closedDirectories.contains(directoryIDs[number])
            ? SpaceReport() : space.readings[number].report
    }

    /// Returns the bytes that can be written to a directory before it refuses uploads for lack of space.
    package func bytesAboveFloor(inDirectory number: Int) -> UInt64 {
        let reading = space.readings[number]
        return reading.isSound ? reading.report.usable : reading.usable
    }

    /// Returns a directory's disk, whose calls are watched for stalls.
    package func monitoredDisk(ofDirectory number: Int) -> any Disk { environment(number).disk }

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
