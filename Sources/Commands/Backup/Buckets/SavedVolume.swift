import Model
import Needles

/// Reads the files of a volume, even deleted ones, without a server; every call blocks.
protocol ChunkSource {
    func lastVersion(of key: NeedleKey) throws(NeedleError) -> StoredNeedle?
}

/// A volume that is read from its files, without a server; every call blocks.
protocol SavedVolume: ChunkSource {
    /// Visits the key of every file that is not deleted.
    func forEachKey(_ body: (NeedleKey) throws -> Void) throws
    func isLive(_ key: NeedleKey) throws -> Bool
}

extension ReadOnlyVolume: SavedVolume {
    func isLive(_ key: NeedleKey) throws -> Bool { try read(key) != nil }
}

extension VolumeImage: SavedVolume {
    func isLive(_ key: NeedleKey) throws -> Bool { try file(key) != nil }

    func forEachKey(_ body: (NeedleKey) throws -> Void) throws {
        var next = NeedleKey?(0)
        while let first = next {
            let page = try keys(from: first, limit: 4096)
            try page.keys.forEach(body)
            next = page.next
        }
    }
}
