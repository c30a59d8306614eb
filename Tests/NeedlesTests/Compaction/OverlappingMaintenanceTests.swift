import Testing

@testable import Needles

/// Operations that begin while another one is halfway done.
@Suite struct OverlappingMaintenanceTests {
    @Test func durabilityDoesNotRelyOnAnUnfinishedSync() throws {
        let disk = FaultyDisk()
        let bench = Bench(disk: disk)
        bench.sync = .none
        let volume = try bench.create()
        defer { volume.close() }
        try volume.put(1, [1])
        let before = disk.count(.sync, bench.dataFile)
        // The rule runs inside the background sync, before anything has reached the disk.
        disk.fail { call, _ in
            guard call == .sync else { return nil }
            disk.heal()
            #expect(throws: Never.self) { try volume.makeDurable() }
            return nil
        }
        try volume.syncIfDirty()
        #expect(disk.count(.sync, bench.dataFile) == before + 2)
    }

    @Test func markingWritableDoesNotReopenAVolumeThatIsBeingDeleted() throws {
        let bench = Bench()
        let volume = try bench.create()
        defer { volume.close() }
        try volume.stopIfEmpty()
        volume.setReadOnly(nil)
        #expect(throws: NeedleError.self) { try volume.put(1, [1]) }
    }
}
