import Glibc
import LMDB
import Testing

@Suite struct ResidentTests {
    @Test func aLookUpThatMustNotWaitSeesOnlyPagesInMemory() throws {
        let directory = try TemporaryDirectory()
        defer { withExtendedLifetime(directory) {} }
        let path = directory.file("index.lmdb")
        var options = Environment.Options(tables: ["needles", "meta"])
        options.restsBetweenWrites = true
        options.randomAccess = true
        options.mapSize = 256 << 10
        let writer = try Environment(path: path, options: options)
        let written = try writer.table("needles")
        try writer.write { transaction throws(LMDBError) in
            for key in UInt64(1)...30_000 {
                try transaction.put16(key, 0, for: 2 * key, in: written)
            }
        }
        // after the map has grown
        for key in stride(from: UInt64(0), to: 60_100, by: 97) {
            let found = try writer.residentValue16(for: key, in: written)
            let isStored = key > 0 && key <= 60_000 && key.isMultiple(of: 2)
            #expect(found.map { $0?.0 } == .some(isStored ? key / 2 : nil))
        }
        #expect(writer.isResident(1, prefix: 7, in: try writer.table("meta")))
        writer.close()

        let descriptor = unsafe open(path, O_RDONLY)
        defer { close(descriptor) }
        posix_fadvise(descriptor, 0, 0, POSIX_FADV_DONTNEED)
        let reader = try Environment(path: path, options: options)
        let table = try reader.table("needles")
        // What was seen in memory at the same address is believed for a second.
        usleep(1_100_000)
        guard !reader.isResident(30_000, in: table) else {
            let reason: Comment = "this file system keeps its pages in memory"
            #if compiler(>=6.3)
                try Test.cancel(reason)
            #else
                return print("skipped: \(reason)")
            #endif
        }
        let isRefused =
            try reader.residentValue16(for: 30_000, in: table).map { _ in false } ?? true
        #expect(isRefused)
        #expect(try reader.value16(for: 30_000, in: table)?.0 == 15_000)
        #expect(reader.isResident(30_000, in: table) && !reader.isResident(45_000, in: table))
    }
}
