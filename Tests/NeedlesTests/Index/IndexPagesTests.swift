import Model
import Platform
import Testing

@testable import Needles

@Suite struct IndexPagesTests {
    /// The changed bit of the first byte raises the key, and that of the second lowers it.
    @Test(arguments: [4095, 4096, 4097], [0, 1])
    func aDamagedKeyNeitherRepeatsNorHidesEntries(number: NeedleKey, byte: Int) throws {
        let scratch = Scratch()
        let index = try NeedleIndex(volume: 1, path: scratch.file("index"))
        defer { index.close() }
        let base: NeedleKey = 0x0001_7777_7777_0000
        let keys = Array(base + 1...base + 4300)
        try index.commit(keys.map { ($0, IndexEntry(offset: 8, size: 1)) }, nil)
        let stored = (0..<8).map { UInt8((base + number) >> (56 - 8 * $0) & 255) }
        let bytes = try scratch.bytes("index")
        let changed = [stored[byte] ^ 1]
        let file = try PosixDisk().open(index.path, .readWrite)
        for place in stride(from: 0, to: bytes.count - 8, by: 2)
        where bytes[place + 7] == stored[7] && bytes[place...].starts(with: stored) {
            try unsafe file.write(changed.span.bytes, at: UInt64(place + byte))
        }
        var found: [NeedleKey] = []
        do throws(NeedleError) {
            try index.forEach { (key, entry) throws(NeedleError) in
                if entry != nil { found.append(key) }
                if found.count > keys.count { throw .invalid("the walk repeats entries") }
            }
            let isComplete = found == keys.filter { $0 != base + number }
            #expect(isComplete)
        } catch {
            #expect(error.description.contains("in \(index.path) are damaged"))
        }
    }
}
