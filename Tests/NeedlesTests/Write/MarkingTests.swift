import Bytes
import Model
import Platform
import Testing

@testable import Needles

/// What volumes remember of being read-only.
@Suite struct MarkingTests {
    @Test("A mark that shall last is in .vif, and everything else in that stays")
    func persistent() throws {
        let bench = Bench()
        let volume = try bench.create()
        try volume.put(1, [1])
        try bench.scratch.write(
            "1.vif",
            Array(
                #"""
                {"files":[],"version":3,"replication":"001","bytesOffset":5,"datFileSize":"12",
                "ecShardConfig":{"dataShards":10,"ratio":0.5},"note":["a/b",null,true]}
                """#.utf8))
        try volume.rememberReadOnly(true, canDelete: true)
        #expect(!volume.isReadOnly, "this is about the next start")
        volume.close()
        let text = String(decoding: try bench.scratch.bytes("1.vif"), as: UTF8.self)
        #expect(
            text == #"{"bytesOffset":5,"datFileSize":"12","#
                + #""ecShardConfig":{"dataShards":10,"ratio":0.5},"#
                + #""files":[],"note":["a/b",null,true],"readOnly":true,"readOnlyCanDelete":true,"#
                + #""replication":"001","version":3}"#)

        let (marked, _) = try bench.open()
        #expect(marked.info.isReadOnly && marked.info.readOnlyCanDelete)
        #expect("\(marked.info.replication)" == "001")
        #expect(throws: NeedleError.self) { try marked.put(2, [2]) }
        try marked.rememberReadOnly(false, canDelete: false)
        marked.close()
        let (free, _) = try bench.open()
        try free.put(2, [2])
        try free.rememberReadOnly(true, canDelete: false)
        free.close()
        let (frozen, _) = try bench.open()
        #expect(throws: NeedleError.self) { try frozen.drop(1) }
        frozen.close()
    }

    @Test("Without a file one is made; one that is no JSON is left as it is")
    func oddFiles() throws {
        let bench = Bench()
        let volume = try bench.create()
        try bench.disk.remove(bench.paths.info)
        try volume.rememberReadOnly(false, canDelete: false)
        #expect(!bench.disk.exists(bench.paths.info))
        try volume.rememberReadOnly(true, canDelete: false)
        #expect(VolumeInfoFile(reading: bench.paths.info, on: bench.disk)?.readOnly == true)
        try bench.scratch.edit("1.vif") { $0 = Array("{oops".utf8) }
        try bench.disk.remove(bench.paths.info)
        try bench.scratch.write("1.vif", Array("{oops".utf8))
        #expect(throws: NeedleError.self) { try volume.rememberReadOnly(true, canDelete: false) }
        try volume.rememberReadOnly(false, canDelete: false)
        #expect(try bench.scratch.bytes("1.vif") == Array("{oops".utf8))
        volume.close()
    }

    @Test("Damage that made a volume read-only does so after a restart, until it is compacted")
    func damage() throws {
        let bench = Bench()
        let made = try bench.create()
        for key in NeedleKey(1)...5 { try made.put(key, pattern(key, 80)) }
        made.close()
        // nothing tells any more whose record it was
        try bench.scratch.edit("1.dat") { bytes in
            for place in 8 + 2 * 120..<8 + 3 * 120 { bytes[place] = 0xa5 }
        }
        bench.removeIndexes()
        let (found, _) = try bench.open()
        #expect(found.isReadOnly)
        found.close()
        let (again, report) = try bench.open()
        #expect(report.scannedBytes == 0, "the index that was built is used")
        let reason = again.info.readOnlyReason ?? "none"
        #expect(
            reason.hasPrefix(
                "damage was found when the index was built (120 bytes)"), "\(reason)")
        try again.compact()
        try again.commitCompaction()
        try again.put(9, [9])
        again.close()
        let (whole, _) = try bench.open()
        #expect(!whole.isReadOnly)
        whole.close()
    }

    @Test("The id of zeros is refused: its record could not be told from unused space")
    func zeroID() throws {
        let bench = Bench()
        let volume = try bench.create()
        #expect(throws: NeedleError.invalid(Volume.zeroIDRefusal)) {
            try volume.put(0, [], cookie: 0)
        }
        try volume.put(0, [], cookie: 1)
        try volume.put(1, [], cookie: 0)
        volume.close()
    }

    @Test("An empty volume stops only when no write was under way")
    func stoppingEmpty() throws {
        let bench = Bench()
        let volume = try bench.create()
        let gate = Completion<Bool>()
        let stored = Completion<Bool>()
        volume.enqueue(.exclusive { _ = gate.wait() })
        volume.write(1, cookie: 1, NeedleContent(body: .bytes(ByteBuffer(bytes: [1])))) { result in
            stored.complete((try? result.get()) != nil)
        }
        gate.complete(true)
        #expect(throws: NeedleError.notEmpty(1, files: 1)) { try volume.stopIfEmpty() }
        #expect(stored.wait())
        try volume.put(2, [2])
        try volume.drop(1, cookie: 1)
        try volume.drop(2)
        try volume.stopIfEmpty()
        #expect(throws: NeedleError.readOnly(1, reason: "it is empty and being deleted")) {
            try volume.put(3, [3])
        }
        volume.close()
    }

    @Test func aRememberedMarkDoesNotFreezeTheVolume() throws {
        let bench = Bench()
        var volume = try bench.create()
        try volume.rememberReadOnly(true, canDelete: false)
        volume.close()
        volume = try bench.open().volume
        defer { volume.close() }
        #expect(volume.isReadOnly && !volume.isFrozen)
    }
}
