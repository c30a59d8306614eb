import ClusterClient
import Needles
import Platform

/// The paths that an export has used, kept as a hash table in a temporary file to bound memory.
///
/// A collision of the 64-bit hashes is harmless: the second file is saved under a longer name.
final class NameSet {
    private static let slotBytes: UInt64 = 8

    private var file: any DiskFile
    /// The number of slots, a power of two; at most half are in use.
    private var slots: UInt64
    private var count: UInt64 = 0

    init(slots: UInt64 = 1 << 20) throws(ClientFailure) {
        self.slots = slots
        file = try NameSet.attempt { try ScratchDirectory.namelessFile() }
    }

    /// Adds a path, or returns `false` if it is taken or one of its directories is a file.
    func claim(_ path: ExportPath) throws(ClientFailure) -> Bool {
        let directories = path.directories.indices.map { Array(path.directories[...$0]) }
        let whole = path.directories + [path.name]
        return try NameSet.attempt {
            let conflicts = (directories + [whole]).map { NameSet.hash($0, isFile: true) }
            for hash in conflicts + [NameSet.hash(whole, isFile: false)] {
                if try find(hash).isThere { return false }
            }
            for directory in directories { try insert(NameSet.hash(directory, isFile: false)) }
            try insert(NameSet.hash(whole, isFile: true))
            return true
        }
    }

    /// Returns a hash with a per-process seed; never 0, which marks a free slot.
    private static func hash(_ components: [[UInt8]], isFile: Bool) -> UInt64 {
        var hasher = Hasher()
        hasher.combine(components)
        hasher.combine(isFile)
        return max(1, UInt64(truncatingIfNeeded: hasher.finalize()))
    }

    private func find(_ hash: UInt64) throws -> (slot: UInt64, isThere: Bool) {
        var slot = hash % slots
        while case let found = try NameSet.read(file, slot), found != 0 {
            if found == hash { return (slot, true) }
            slot = (slot + 1) % slots
        }
        return (slot, false)
    }

    private func insert(_ hash: UInt64) throws {
        let (slot, isThere) = try find(hash)
        guard !isThere else { return }
        let word = [hash]
        try unsafe file.write(word.span.bytes, at: slot * NameSet.slotBytes)
        count += 1
        guard 2 * count > slots else { return }
        let old = file
        let oldSlots = slots
        file = try ScratchDirectory.namelessFile()
        slots = 4 * slots
        count = 0
        for slot in 0..<oldSlots {
            let moved = try NameSet.read(old, slot)
            if moved != 0 { try insert(moved) }
        }
    }

    /// Reads a slot; holes and slots past the end of the sparse file read as free.
    private static func read(_ file: any DiskFile, _ slot: UInt64) throws -> UInt64 {
        var word: UInt64 = 0
        _ = try unsafe withUnsafeMutableBytes(of: &word) { bytes in
            try unsafe file.read(into: bytes, at: slot * slotBytes)
        }
        return word
    }

    private static func attempt<Value>(_ body: () throws -> Value) throws(ClientFailure) -> Value {
        do {
            return try body()
        } catch {
            throw ClientFailure("cannot keep the list of names: \(error); set TMPDIR")
        }
    }
}
