import Bytes
import Glibc
import Locks
import Model
import Platform
import TestSupport

@testable import DiskSupport
@testable import Needles

/// Batches, compactions and copies of one blob store, between power cuts, kills and lost indexes.
///
/// After each restart, the store must hold what it held after some batch, from the last durable one on.
final class BlobWorld {
    typealias Contents = BlobBench.Contents

    enum Plant: CaseIterable {
        /// Recovery keeps the intact records of a torn commit.
        case halfABatchSurvives
        /// A scan reads only the table.
        case scanMissesRecentKeys
        /// Keys are stored while their records are not synced.
        case keysBeforeRecords
        /// Batches return before their sync.
        case batchNotSynced
    }

    struct Violation: Error { let text: String }

    private static let keys: [[UInt8]] =
        (0..<14).map { [UInt8($0)] } + [500, 1024].map { [UInt8](repeating: 0, count: $0) }

    private(set) var events: Set<String> = []
    private let bench: BlobBench
    private let plant: Plant?
    private var random: SeededGenerator
    /// The contents after each batch since the last durable one.
    private var states: [Contents] = [[:]]
    private var version: UInt8 = 0
    private var savedIndexes: [String: [UInt8]] = [:]

    init(seed: UInt64, plant: Plant? = nil) throws {
        bench = try BlobBench()
        self.plant = plant
        random = SeededGenerator(seed: seed)
        bench.sync =
            (seed % 3 == 0 && plant != .batchNotSynced) || plant == .keysBeforeRecords
            ? .none : .always
        bench.hasSyncedRanges = seed % 2 == 0
    }

    private func pick(_ count: Int) -> Int { Int.random(in: 0..<count, using: &random) }

    /// Runs some lives of the store, and returns whether the first has reached `firstCut`, if that is given.
    @discardableResult func run(firstCut: Int? = nil) throws -> Bool {
        var wasCut = false
        for life in 0..<(firstCut == nil ? 5 : 2) {
            bench.disk.cut(after: life == 0 && firstCut != nil ? firstCut : 1 + pick(120))
            do {
                let blobs = try bench.start()
                try recognize(blobs)
                for _ in 0..<25 where !bench.disk.isCut { try step(blobs) }
                bench.close()
                if !bench.disk.isCut { states.removeFirst(states.count - 1) }
            } catch let error where !(error is Violation) && bench.disk.isCut {}
            if life == 0 { wasCut = bench.disk.isCut }
            try crash()
        }
        try recognize(bench.start())
        return wasCut
    }

    private func crash() throws {
        bench.kill()
        if pick(4) == 0 {
            bench.disk.revive()
            events.insert("kill")
        } else {
            var losses = SimulatedDisk.Losses()
            bench.disk = bench.disk.afterPowerCut(&random, counting: &losses)
            if losses.tornFiles > 0 { events.insert("torn file") }
        }
        if plant == .halfABatchSurvives { try sealIntactRecords() }
        switch pick(10) {
        case 0, 1, 2, 3:
            let part = [".", ".lmdb", ".by-name", "-position"][pick(4)]
            try bench.removeIndexes(part)
            events.insert("lost \(part)")
        case 4:
            for (name, bytes) in savedIndexes.sorted(by: { $0.key < $1.key }) where pick(3) > 0 {
                try PosixDisk().remove(bench.indexes.file(name))
                try Files.write(bytes, to: bench.indexes.file(name))
                events.insert("older keys")
            }
        case 5:
            for name in ["blobstore.by-name", "blobstore.by-name-position"] {
                savedIndexes[name] = Files.read(bench.indexes.file(name))
            }
        default: break
        }
    }

    private func sealIntactRecords() throws {
        guard let file = try? bench.disk.open(bench.paths.data, .readWrite) else { return }
        let data = try DataFile(volume: 0, opening: file)
        var cursor = try RecordCursor(data, to: file.length())
        var end = cursor.position
        while case .record(let record)? = try cursor.next(), record.metaCRC == .own {
            end = record.end
        }
        try file.truncate(to: end)
        _ = try data.appendDelete(
            of: HistoryMark.key, cookie: CommitMark.seal.cookie(at: end), at: end,
            time: bench.clock.value)
    }

    /// Finds the state that a restarted store has, which is durable from then on.
    private func recognize(_ blobs: BlobVolume) throws {
        let found = try contents(blobs)
        guard states.contains(found) else {
            throw Violation(text: "no batch has left \(Self.text(found))")
        }
        if found != states.last { events.insert("lost batch") }
        guard !bench.disk.isCut else { return }
        states = [found]
    }

    private static func text(_ contents: Contents) -> String {
        "\(keys.map { contents[$0].map { "\($0.first ?? 0)×\($0.count)" } ?? "-" })"
    }

    private func contents(_ blobs: BlobVolume) throws -> Contents {
        var found = Contents()
        for key in Self.keys { found[key] = try blobs.value(key) }
        let isReversed = pick(2) == 0
        var scanned = try blobs.scannedKeys(isReversed: isReversed)
        if plant == .scanMissesRecentKeys {
            scanned = []
            try blobs.keys.view().index.table.scan(from: nil, isReversed: isReversed) {
                scanned.append($0.name)
                return true
            }
        }
        let sorted = found.keys.sorted { $0.lexicographicallyPrecedes($1) }
        guard scanned == (isReversed ? sorted.reversed() : sorted),
            blobs.volume.info.valueCount == found.count
        else { throw Violation(text: "the scan or the count differs from \(Self.text(found))") }
        return found
    }

    private func step(_ blobs: BlobVolume) throws {
        switch pick(16) {
        case 0:
            try blobs.compact()
            states.removeFirst(states.count - 1)
            events.insert("compaction")
        case 1:
            try blobs.volume.compact()
            try write(blobs)
            try blobs.volume.commitCompaction()
            events.insert("batch during a compaction")
        case 2: try blobs.volume.checkpoint()
        case 3:
            bench.disk.lie.withLock { [plant] in
                $0 = { kind, _ in kind == .sync && plant == .keysBeforeRecords }
            }
            try blobs.keys.store()
            bench.disk.lie.withLock { $0 = nil }
        case 4:
            try blobs.volume.makeDurable()
            states.removeFirst(states.count - 1)
        case 5:
            bench.disk.state.withLock { $0.isFull = true }
            defer { bench.disk.state.withLock { $0.isFull = false } }
            try write(blobs, mayFail: true)
        case 6: try checkCopy(of: blobs)
        default: try write(blobs)
        }
        guard try contents(blobs) == states.last else {
            throw Violation(text: "the open store has changed")
        }
    }

    private func checkCopy(of blobs: BlobVolume) throws {
        try bench.disk.remove("/copy/blobstore.unfinished")
        try blobs.copy(to: "/copy")
        var losses = SimulatedDisk.Losses()
        let copy = try BlobBench()
        copy.disk = bench.disk.afterPowerCut(&random, counting: &losses)
        copy.disk.call("/disk", "/original")
        copy.disk.call("/copy", "/disk")
        guard try contents(copy.start()) == states.last else {
            throw Violation(text: "the copy differs")
        }
        events.insert("copy")
    }

    private func write(_ blobs: BlobVolume, mayFail: Bool = false) throws {
        let before = states
        var batches: [BlobStore.Batch] = []
        var expected: [Bool] = []
        for _ in 0...pick(3) {
            var (batch, next) = (BlobStore.Batch(), states[states.count - 1])
            let (guarded, needsValue) = (Self.keys[pick(Self.keys.count)], pick(2) == 0)
            let isMet = pick(4) > 0 || (next[guarded] != nil) == needsValue
            if !isMet { batch.require(guarded, needsValue ? .present : .absent) }
            for _ in 0...pick(5) {
                let key = Self.keys[pick(Self.keys.count)]
                version &+= 1
                next[key] =
                    pick(4) == 0
                    ? nil
                    : [UInt8](
                        repeating: pick(9) == 0 ? 0 : version, count: [0, 3, 90, 1300][pick(4)])
                if let value = next[key] {
                    batch.put(value, forKey: key)
                } else {
                    batch.remove(key)
                }
            }
            if isMet { states.append(next) }
            batches.append(batch)
            expected.append(isMet)
        }
        bench.disk.lie.withLock { [plant] in
            $0 = { kind, _ in kind == .sync && plant == .batchNotSynced }
        }
        let results = blobs.write(batches)
        bench.disk.lie.withLock { $0 = nil }
        for case .failure(let error) in results {
            if case .conditionFailed = error { continue }
            guard mayFail, !bench.disk.isCut else { throw error }
            events.insert("full disk")
            return states = before
        }
        guard results.map({ (try? $0.get()) != nil }) == expected else {
            throw Violation(text: "a condition was misjudged")
        }
        if bench.sync == .always { states.removeFirst(states.count - 1) }
    }
}
