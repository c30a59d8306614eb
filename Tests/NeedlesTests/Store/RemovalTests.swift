import Model
import Platform
import TestSupport
import Testing

@testable import DiskSupport
@testable import Needles

@Suite struct RemovalTests {
    @Test(arguments: 1...12)
    func aPowerCutNeverLeavesADataFileWithoutItsState(operation: Int) throws {
        let index = try TemporaryDirectory("removal")
        let disk = SimulatedDisk()
        let paths = VolumePaths(
            directory: "/v", indexDirectory: index.path, name: VolumeName(collection: "", id: 1))
        for path in [paths.data, paths.held, paths.replica] { try disk.open(path, .create).sync() }
        try disk.syncDirectory(paths.directory)
        disk.cut(after: operation)
        try? paths.removeFiles(disk)
        var generator = SeededGenerator(seed: UInt64(operation))
        var losses = SimulatedDisk.Losses()
        for _ in 0..<50 {
            let after = disk.afterPowerCut(&generator, counting: &losses)
            #expect(
                !after.exists(paths.data) || [paths.held, paths.replica].allSatisfy(after.exists))
        }
    }
}
