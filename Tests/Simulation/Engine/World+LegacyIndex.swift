import Locks
import Model
import Platform

@testable import DiskSupport
@testable import Needles

/// What a clean stop leaves for SeaweedFS: it must fit the data for as long as it is there.
extension World {
    /// Stops as a server does.
    func closeLeavingIndex() {
        guard let volume = open else { return }
        volume.environment.offsets.tell(.five)
        volume.finish()
        _ = try? volume.writeLegacyIndex(until: .now + .seconds(3600))
        volume.release()
    }

    /// The index of SeaweedFS, if there is one, names the files that there are, and no others.
    func checkLegacyIndex() throws {
        guard let volume = open, disk.exists(paths().legacyIndex) else { return }
        let generation = volume.state.withLock { $0.generation }
        guard
            let rows = try LegacyIndex(
                opening: paths().legacyIndex, on: disk, data: generation.data, declared: 5)
        else { throw Violation("the index of SeaweedFS makes no sense") }
        var found: [NeedleKey: Int32] = [:]
        try rows.forEachRow { (row) throws(NeedleError) in
            found[row.key] = row.isDelete ? nil : row.size
        }
        var live: [NeedleKey: Int32] = [:]
        for key in Set(found.keys).union(oracle.names) {
            guard let (_, entry) = try volume.locate(key), !entry.isDeleted else { continue }
            live[key] = Int32(entry.size)
        }
        guard found == live, rows.tornBytes == 0 else {
            throw Violation("the index of SeaweedFS has \(found), ours \(live)")
        }
        coverage.legacyIndexes += 1
    }
}
