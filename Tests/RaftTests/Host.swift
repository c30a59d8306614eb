import Model
@testable import Raft

/// A state machine that remembers everything that it was given, in one number.
struct Machine: Hashable {
    var index: LogIndex = 0
    var chain: UInt64 = 0

    init() {}

    init?(_ state: [UInt8]) {
        var input = RaftDecoder(state, of: "a test's state")
        guard let index: LogIndex = try? input.integer(), let chain: UInt64 = try? input.integer()
        else { return nil }
        self.index = index
        self.chain = chain
    }

    var encoded: [UInt8] {
        var out = RaftEncoder()
        out.put(index)
        out.put(chain)
        return out.bytes
    }

    mutating func apply(_ entry: Entry) {
        index = entry.index
        for part in [entry.index, entry.term, UInt64(entry.type)] + entry.payload.map(UInt64.init) {
            chain = (chain ^ part) &* 0x100_0000_01B3
        }
    }
}

/// What a storage thread is given, in order.
enum DiskWork {
    case batch(PersistBatch)
    case compaction(Snapshot, to: LogIndex)
}

/// One node: a core, a disk that makes durable what it was given when told to, a state machine.
struct Host {
    let id: NodeID
    /// `nil` while the node is down.
    var core: RaftCore?
    /// What survives a crash.
    var disk: LogImage
    /// What does not.
    var queue: [DiskWork] = []
    var held: [(after: UInt64, message: Message)] = []
    var lastBatch: UInt64 = 0
    var durableBatch: UInt64 = 0
    /// The disk waits to be told.
    var isDiskHeld = false
    var machine = Machine()
    var error: RaftCodingError?
    /// What was sent, for a look at it.
    var sent: [Message] = []

    init(id: NodeID, disk: LogImage) {
        self.id = id
        self.disk = disk
    }

    /// Does the oldest piece of work and says which batch it was.
    mutating func writeOne() -> DiskWork? {
        guard !queue.isEmpty else { return nil }
        let work = queue.removeFirst()
        switch work {
        case .batch(let batch):
            disk.write(batch)
            durableBatch = batch.number
        case .compaction(let snapshot, let index):
            if snapshot.index > (disk.snapshot?.index ?? 0) {
                disk.snapshot = snapshot
                disk.entries.removeAll { $0.index <= index }
            }
        }
        return work
    }
}

extension LogImage {
    mutating func write(_ batch: PersistBatch) {
        if let new = batch.snapshot {
            let isKept = entries.contains { $0.index == new.index && $0.term == new.term }
            entries.removeAll { !isKept || $0.index <= new.index }
            snapshot = new
        }
        if let from = batch.truncateFrom { entries.removeAll { $0.index >= from } }
        for entry in batch.entries {
            let last = entries.last?.index ?? snapshot?.index ?? 0
            precondition(entry.index == last + 1, "the disk was given a gap")
            entries.append(entry)
        }
        if let state = batch.hardState { hardState = state }
    }

    var lastIndex: LogIndex { max(entries.last?.index ?? 0, snapshot?.index ?? 0) }

    /// The term at an index, if the disk holds it; entries under a snapshot count as held.
    func holds(_ index: LogIndex, term: Term?) -> Bool {
        if let snapshot, index <= snapshot.index { return true }
        guard let first = entries.first, index >= first.index, index <= lastIndex else {
            return index == 0
        }
        // Without a term the core has a snapshot in its place by now.
        return term == nil || entries[Int(index - first.index)].term == term
    }
}
