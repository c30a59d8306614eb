import Bytes
import Model
import Platform
import Locks
import Testing

@testable import Needles

extension NeedleContent {
    /// Content that can be told from that of any other seed.
    init(seed: UInt64, size: Int = 100) {
        self.init(body: .bytes(ByteBuffer(bytes: pattern(seed, size))))
    }

    func fingerprint(at key: NeedleKey, cookie: UInt32 = 0xc0ffee) -> UInt64 {
        Volume.fingerprint(key: key, cookie: cookie, content: self, checksum: body.checksum)
    }
}

extension Bench {
    /// A volume that has fingerprints from birth.
    func createReplicated(ttl: TimeToLive = .none) throws -> Volume {
        try create(ttl: ttl, replication: ReplicaPlacement(parsing: "001"))
    }

    /// Overwrites bytes of a file's record in place; by default the first of its data.
    func overwriteRecord(
        of key: NeedleKey, in volume: Volume, at place: UInt64 = 20,
        with bytes: [UInt8] = [1, 2, 3]
    ) throws {
        let entry = try #require(try volume.locate(key)?.1)
        let file = try PosixDisk().open(paths.data, .readWrite)
        try unsafe file.write(bytes.span.bytes, at: entry.offset + place)
    }
}

extension Volume {
    /// Every key state, read in small pages.
    func allKeyStates(pageSize: Int = 7) throws -> [KeyState] {
        var states: [KeyState] = []
        while states.last?.key != .max {
            let first = states.last.map { $0.key + 1 } ?? 0
            let page = try keyStates(from: first, through: .max, limit: pageSize)
            states += page
            if page.count < pageSize { break }
        }
        return states
    }

    /// Whether the digest and the key states are those of exactly these fingerprints.
    func hasFingerprints(_ model: [NeedleKey: UInt64], pageSize: Int = 7) throws -> Bool {
        guard let digest else { return false }
        let live = try allKeyStates(pageSize: pageSize).filter { !$0.isDeleted }
        return digest == (model.values.reduce(0, &+), UInt64(model.count))
            && live.map(\.key) == model.keys.sorted()
            && live.allSatisfy { model[$0.key] == $0.fingerprint }
    }

    func readsAsDamaged(_ key: NeedleKey) -> Bool {
        do {
            _ = try read(key, cookie: 0xc0ffee, streamsBase: false, acceptsOutdated: true)
            return false
        } catch {
            return if case .damaged = error { true } else { false }
        }
    }

    func compactAndCommit() throws {
        try compact()
        try commitCompaction()
    }

    var currentIndex: NeedleIndex { state.withLock { $0.generation.index } }
}
