import Glibc
import Model
import Platform
import Testing

@testable import Needles

/// What copies, tails and compactions do about damage, beyond ``DamagePropertyTests``.
@Suite struct CopyDamageTests {
    /// A volume whose file 1 was overwritten and whose file 2 was deleted, and its six records.
    private func make() throws -> (Bench, Volume, [ScannedRecord]) {
        let bench = Bench()
        let volume = try bench.create()
        for key in NeedleKey(1)...2 { try volume.put(key, pattern(key, 100)) }
        try volume.put(1, pattern(11, 100))
        try volume.put(3, pattern(3, 100))
        try volume.drop(2)
        try volume.put(4, pattern(4, 100))
        return (bench, volume, try records(bench))
    }

    private func zero(_ range: Range<UInt64>, _ bench: Bench) throws {
        let zeros = [UInt8](repeating: 0, count: range.count)
        try unsafe PosixDisk().open(bench.paths.data, .readWrite)
            .write(zeros.span.bytes, at: range.lowerBound)
    }

    private func copy(_ volume: Volume, to store: VolumeStore) throws -> IncomingVolume {
        let incoming = try IncomingTests.copy(volume, to: store)
        var index = try volume.legacyIndex()
        var rows = [UInt8]()
        while let piece = try index.next() { rows += piece }
        try incoming.writeIndex(rows, at: 0)
        return incoming
    }

    @Test func anotherVersionDoesNotReplaceADamagedFile() throws {
        let (bench, volume, all) = try make()
        defer { volume.close() }
        let old = all[0]
        let new = all[2]
        let versions = try [old, new].map {
            try volume.rawRecord(at: $0.offset, size: $0.header.size)
        }
        try zero(new.offset + 30..<new.offset + 60, bench)
        let scratch = Scratch()
        let store = try IncomingTests.store([scratch])
        defer { store.close() }
        let incoming = try copy(volume, to: store)
        #expect(try incoming.check(CopyOrigin()) == [1])
        #expect(try !incoming.replace(1, with: versions[0]))
        #expect(
            try !incoming.replace(1, with: volume.rawRecord(at: new.offset, size: new.header.size)))
        #expect(try incoming.replace(1, with: versions[1]))
        let copied = try incoming.finish(info: nil)
        #expect(try copied.get(1) == pattern(11, 100))
        #expect(copied.lastAppend == volume.lastAppend && !copied.isReadOnly)
        #expect(!scratch.names.contains { $0.contains("incoming") })
    }

    @Test func aDamagedCopyDoesNotReplaceAnIntactOne() throws {
        let (bench, volume, all) = try make()
        defer { volume.close() }
        let scratch = Scratch()
        let store = try IncomingTests.store([scratch])
        defer { store.close() }
        _ = try copy(volume, to: store).finish(info: nil)
        try zero(all[2].offset..<all[2].end, bench)
        let second = try copy(volume, to: store)
        let error = #expect(throws: NeedleError.self) { try second.finish(info: nil) }
        second.abandon()
        #expect(error?.description.contains("needle 1 is intact here") == true)
        #expect(try store.volume(1)?.get(1) == pattern(11, 100))
        #expect(!scratch.names.contains { $0.contains("incoming") })
    }

    @Test func recordsInsideADamagedFileAreNotCopiedAsNeedles() throws {
        let (inner, small, _) = try make()
        small.close()
        let bench = Bench()
        let volume = try bench.create()
        defer { volume.close() }
        try volume.put(1, [1])
        let offset = volume.info.size
        // four bytes in front, so that the inner records are aligned
        try volume.put(9, Array(try inner.scratch.bytes("1.dat").dropFirst(4)))
        try volume.put(10, [10])
        try zero(offset..<offset + 20, bench)
        let scratch = Scratch()
        let store = try IncomingTests.store([scratch])
        defer { store.close() }
        let copied = try copy(volume, to: store).finish(info: nil)
        #expect(try copied.get(1) == [1] && copied.get(3) == nil && copied.get(10) == [10])
        #expect(throws: NeedleError.self) { try copied.get(9) }
        withExtendedLifetime(scratch) {}
    }

    @Test(arguments: [2, 4, 5])
    func aTailDoesNotSkipAChange(_ number: Int) throws {
        let (bench, volume, all) = try make()
        defer { volume.close() }
        try zero(all[number].offset..<all[number].end, bench)
        let since = all[1].appendedAt
        var tail = VolumeTail(volume, since: since)
        #expect(throws: NeedleError.self) { try tail.next() }
        #expect(throws: NeedleError.self) { try volume.missing(since: since) }
        #expect(throws: NeedleError.self) { try volume.missing(since: since + 1) }
    }

    @Test func aTailSkipsWhatWasReplaced() throws {
        let (bench, volume, all) = try make()
        defer { volume.close() }
        try zero(all[0].offset + 30..<all[0].offset + 60, bench)
        var tail = VolumeTail(volume, since: 0)
        #expect(try tail.next().records == all.dropFirst().map { $0.offset..<$0.end })
        #expect(try volume.missing(since: 0).range == 8..<all[5].end)
    }

    @Test func compactionKeepsOwnerAndMode() throws {
        let (bench, volume, _) = try make()
        defer { volume.close() }
        func paths() -> [String] {
            [bench.paths.data, bench.scratch.file(bench.indexFile ?? ""), bench.paths.info]
        }
        let owner = geteuid() == 0 ? 12_345 : geteuid()
        for path in paths() {
            #expect(unsafe chown(path, owner, .max) == 0)
            #expect(unsafe chmod(path, 0o660) == 0)
        }
        try volume.compact()
        try volume.commitCompaction()
        try PosixDisk().replaceFile(bench.paths.info, in: bench.scratch.path, with: [0x7b, 0x7d])
        for path in paths() {
            var status = stat()
            #expect(unsafe stat(path, &status) == 0)
            #expect(status.st_uid == owner && status.st_mode & 0o777 == 0o660, "\(path)")
        }
    }
}
