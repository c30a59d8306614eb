import Glibc
import Model
import Platform
import Locks
import Testing

@testable import LMDB
@testable import Needles

/// An index is used when it is sound, rebuilt when it is not, and left alone when nobody can tell.
@Suite struct IndexTrustTests {
    private func make(files: NeedleKey) throws -> (bench: Bench, index: String) {
        let bench = Bench()
        bench.sync = .none
        let volume = try bench.create()
        for key in 1...files { try volume.put(key, pattern(key, 10)) }
        volume.close()
        return (bench, try #require(bench.indexFile))
    }

    @Test func aWholeCopyIsKept() throws {
        let (bench, name) = try make(files: 500)
        let copy = Bench()
        try copy.scratch.copy(from: bench.scratch.path)
        let (volume, report) = try copy.open()
        #expect(report.notes.isEmpty && report.scannedBytes == 0 && copy.indexFile == name)
        volume.close()
    }

    @Test func aCopyOfPagesFromSeveralCheckpointsLosesNothing() throws {
        let (bench, name) = try make(files: 600)
        var images: [[UInt8]] = []
        for round in NeedleKey(1)...5 {
            let (volume, _) = try bench.open()
            for key in stride(from: round, through: 600, by: 150) { try volume.put(key, [1]) }
            volume.close()
            images.append(try bench.scratch.bytes(name))
        }
        for (front, back) in [(images[1], images[4]), (images[4], images[2])] {
            for tear in stride(from: 8192, to: min(front.count, back.count), by: 8192) {
                bench.removeIndexes()
                try bench.scratch.write(name, Array(front[..<tear] + back[tear...]))
                let (volume, _) = try bench.open()
                let wrong = try (NeedleKey(1)...600).filter { key in
                    try volume.get(key) != ((1...5).contains(key % 150) ? [1] : pattern(key, 10))
                }
                #expect(wrong == [], "torn at \(tear)")
                volume.close()
            }
        }
    }

    @Test func aStaleEntryIsFoundByTheDigest() throws {
        let (bench, name) = try make(files: 3)
        var (volume, report) = try bench.open()
        let stale = try #require(try volume.locate(2)).1.words(for: 2)
        try volume.put(2, [2])
        volume.close()
        let index = try NeedleIndex(volume: 1, path: bench.scratch.file(name))
        try index.environment.write { transaction throws(LMDBError) in
            try transaction.put16(stale.0, stale.1, for: 2, in: index.entries)
        }
        index.close()
        (volume, report) = try bench.open()
        #expect(report.notes.contains("index built from the data file"))
        #expect(try volume.get(2) == [2])
        volume.close()
    }

    @Test func anIndexThatCannotBeOpenedNowIsNotRemoved() throws {
        let (bench, name) = try make(files: 3)
        let holder = try NeedleIndex(volume: 1, path: bench.scratch.file(name))
        #expect(throws: NeedleError.self) { try bench.open() }
        #expect(bench.indexFile == name)
        holder.close()
        let (volume, report) = try bench.open()
        #expect(report.notes.isEmpty)
        volume.close()
    }

    @Test(arguments: [ENOMEM, EMFILE, ENFILE, EACCES, EROFS, EIO])
    func onlyAFailureOfTheFileCountsAsDamage(_ code: CInt) throws {
        let error = LMDBError(code: code, call: "mdb_env_open", path: "1.1.lmdb")
        #expect(error.isLackOfResources == (code != EIO))
    }

    @Test func theMapOfASmallIndexIsSmall() throws {
        let (bench, _) = try make(files: 3)
        let (volume, _) = try bench.open()
        let index = volume.state.withLock { $0.generation.index }
        #expect(try index.environment.statistics().mapSize <= 256 << 10)
        volume.close()
    }
}
