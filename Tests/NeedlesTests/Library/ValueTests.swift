import Needles
import Testing

@Suite struct ValueTests {
    @Test func `a value in memory goes in, comes out, and is gone`() async throws {
        let scratch = Scratch()
        let large = (0..<300_000).map { UInt8(truncatingIfNeeded: $0 &* 31) }
        do {
            let store = try VolumeStore(directory: scratch.path)
            defer { store.close() }
            let volume = try store.openOrCreate(7)
            try await volume.put([1, 2, 3], at: 1, cookie: 5)
            try await volume.put(large, at: 2)
            #expect(try await volume.value(at: 1, cookie: 5) == [1, 2, 3])
            #expect(try await volume.value(at: 1, cookie: 6) == nil)
            #expect(try await volume.value(at: 2) == large)
            #expect(try await volume.removeValue(at: 1, cookie: 5))
            #expect(try await !volume.removeValue(at: 1, cookie: 5))
            try volume.compact()
            try volume.commitCompaction()
        }
        let store = try VolumeStore(directory: scratch.path)
        defer { store.close() }
        let volume = try store.openOrCreate(7)
        #expect(store.volumes.count == 1)
        #expect(try await volume.value(at: 1, cookie: 5) == nil)
        #expect(try await volume.value(at: 2) == large)
    }
}
