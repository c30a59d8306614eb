import Bytes
import Model
import Locks
import TestSupport
import Testing

@testable import DiskSupport
@testable import Needles

/// Reads that begin in a base which is then deleted.
@Suite final class RetiredBaseTests {
    private final class Faults: Sendable {
        /// The bases up to this id are deleted.
        let lastRetired = Atomic<EncodingID>(0)
        let beforeNextRead = Mutex<(@Sendable () -> Void)?>(nil)
    }

    private struct Source: BaseSource {
        let inner: any BaseSource
        let id: EncodingID
        let faults: Faults

        func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(BaseError) {
            faults.beforeNextRead.withLock { $0.take() }?()
            guard id > faults.lastRetired.load(ordering: .relaxed) else { throw .missing("gone") }
            try unsafe inner.read(into: buffer, at: offset)
        }

        func verify(isCancelled: () -> Bool) {}
    }

    private let bases = MemoryBases()
    private let faults = Faults()
    private let bench = Bench()
    private let volume: Volume
    private let content = pattern(1, 1_200_000)

    init() throws {
        bench.sync = .none
        bench.bases = { [bases, faults] in
            Source(inner: bases.provider($0, $1), id: $1.id, faults: faults)
        }
        volume = try bench.createReplicated()
        try volume.put(1, content, cookie: 5)
        try volume.rebase(to: bases.encode(volume))
    }

    deinit { volume.close() }

    private func vacuum() throws {
        try volume.rebase(to: nil)
        try volume.rebase(to: bases.encode(volume))
        faults.lastRetired.add(1, ordering: .relaxed)
    }

    @Test func aReadStartsAgainAfterADecode() throws {
        faults.beforeNextRead.withLock {
            $0 = { [volume, faults] in
                #expect(throws: Never.self) { try volume.rebase(to: nil) }
                faults.lastRetired.store(1, ordering: .relaxed)
            }
        }
        #expect(try volume.read(1, cookie: 5)?.body.length == 1_200_000 && volume.base == nil)
    }

    @Test func aDownloadContinuesAfterAVacuumUnlessItsFileHasChanged() throws {
        let body = try #require(try volume.read(1, cookie: 5)).body
        var other = content
        other[0] ^= 1
        for _ in 0..<2 {
            try vacuum()
            #expect(
                try body.read(at: 70_000, count: 99)
                    == ByteBuffer(bytes: Array(content[70_000..<70_099])))
        }
        try volume.put(1, other, cookie: 5)
        try vacuum()
        let error = #expect(throws: NeedleError.self) { try body.read(at: 0, count: 99) }
        #expect(error?.isBaseUnreachable == true)
    }
}
