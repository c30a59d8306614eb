import Raft

/// A master's disk: what is durable, and the batches on their way to it.
///
/// It refuses what the real log refuses, so that a core which asks for it is found out.
struct SimulatedStore {
    /// One batch, or one saved snapshot, on its way.
    enum Write {
        case batch(PersistBatch)
        case snapshot(Snapshot, compactTo: LogIndex)
        case pledge(Genesis)
        case joining(ClusterIdentity, via: [String])
        case removed(at: LogIndex)
    }

    var durable: LogImage
    /// How far the node has come on its way into a cluster; of whole masters only.
    var nodeState: StoredBootstrapState
    private(set) var queue: [Write] = []
    /// Writes of the commit that runs now; what comes later waits for the next.
    private(set) var inFlight = 0

    init(_ image: LogImage, of node: NodeID) {
        durable = image
        nodeState = StoredBootstrapState(node: node)
    }

    var isIdle: Bool { queue.isEmpty }
    var isCommitting: Bool { inFlight > 0 }
    var lastIndex: LogIndex { SimulatedStore.last(durable).index }

    mutating func submit(_ write: Write) { queue.append(write) }

    /// Takes all that waits into one commit.
    mutating func begin() { inFlight = queue.count }

    /// The commit is durable; what was in it.
    mutating func finish(_ mutant: StoreMutant?) throws(MastersViolation) -> [Write] {
        let writes = Array(queue.prefix(inFlight))
        for write in writes {
            try SimulatedStore.apply(write, to: &durable, mutant)
            try advance(write)
        }
        queue.removeFirst(inFlight)
        inFlight = 0
        return writes
    }

    /// The process dies: the commit that runs is there or not, whatever waits is lost.
    mutating func crash(keepsInFlight: Bool, _ mutant: StoreMutant?) throws(MastersViolation) {
        if keepsInFlight { _ = try finish(mutant) }
        queue = []
        inFlight = 0
    }

    /// What would be durable if all on its way were.
    func outlook() throws(MastersViolation) -> LogImage {
        var image = durable
        for write in queue { try SimulatedStore.apply(write, to: &image, nil) }
        return image
    }

    /// The term at an index when all on its way is durable.
    func outlookTerm(at index: LogIndex) -> Term? {
        for case .batch(let batch) in queue.reversed() {
            if let first = batch.entries.first?.index, index >= first,
                index - first < UInt64(batch.entries.count)
            {
                return batch.entries[Int(index - first)].term
            }
            if let snapshot = batch.snapshot, snapshot.index == index { return snapshot.term }
            if let from = batch.truncateFrom, index >= from { return nil }
        }
        return SimulatedStore.term(at: index, durable)
    }

    /// Where the log ends when all on its way is durable.
    var outlookLast: (index: LogIndex, term: Term) {
        for case .batch(let batch) in queue.reversed() {
            if let entry = batch.entries.last { return (entry.index, entry.term) }
            if batch.snapshot != nil || batch.truncateFrom != nil { break }
        }
        guard let image = try? outlook() else { return SimulatedStore.last(durable) }
        return SimulatedStore.last(image)
    }

    static func last(_ image: LogImage) -> (index: LogIndex, term: Term) {
        if let entry = image.entries.last { return (entry.index, entry.term) }
        return (image.snapshot?.index ?? 0, image.snapshot?.term ?? 0)
    }

    static func term(at index: LogIndex, _ image: LogImage) -> Term? {
        if index == 0 { return 0 }
        if let snapshot = image.snapshot, snapshot.index == index { return snapshot.term }
        guard let first = image.entries.first?.index, index >= first,
            index - first < UInt64(image.entries.count)
        else { return nil }
        return image.entries[Int(index - first)].term
    }

    private static func apply(
        _ write: Write, to image: inout LogImage, _ mutant: StoreMutant?
    ) throws(MastersViolation) {
        switch write {
        case .snapshot(let snapshot, let index):
            guard snapshot.index >= (image.snapshot?.index ?? 0) else { return }
            image.snapshot = snapshot
            image.entries.removeAll { $0.index <= min(index, snapshot.index) }
        case .batch(let batch):
            try apply(batch, to: &image, mutant)
        case .pledge(let genesis):
            guard last(image).index == 0 else {
                throw MastersViolation("a pledge after entry \(last(image).index)")
            }
            image.entries = [genesis.entry]
            image.hardState.term = max(image.hardState.term, genesis.entry.term)
        case .joining, .removed: break
        }
    }

    private static func apply(
        _ batch: PersistBatch, to image: inout LogImage, _ mutant: StoreMutant?
    ) throws(MastersViolation) {
        if let snapshot = batch.snapshot {
            let keeps = term(at: snapshot.index, image) == snapshot.term
            image.snapshot = snapshot
            image.entries = keeps ? image.entries.filter { $0.index > snapshot.index } : []
            image.hardState.commit = max(image.hardState.commit, snapshot.index)
        }
        if let from = batch.truncateFrom {
            guard from > image.hardState.commit else {
                throw MastersViolation(
                    "entry \(from) removed, committed is \(image.hardState.commit)")
            }
            image.entries.removeAll { $0.index >= from }
        }
        for entry in batch.entries {
            let last = last(image)
            guard entry.index == last.index + 1, entry.term >= last.term else {
                throw MastersViolation(
                    "entry \(entry.index) of term \(entry.term) stored after \(last)")
            }
            image.entries.append(entry)
        }
        guard var state = batch.hardState else { return }
        let old = image.hardState
        if mutant == .voteNotPersisted { state.vote = old.term == state.term ? old.vote : 0 }
        if mutant == .termNotPersisted { state.term = max(last(image).term, 1) }
        if mutant == nil {
            guard state.term >= old.term, state.commit >= old.commit else {
                throw MastersViolation("hard state \(state) stored after \(old)")
            }
            guard state.term > old.term || old.vote == 0 || old.vote == state.vote else {
                throw MastersViolation(
                    "second vote in term \(state.term): \(old.vote), \(state.vote)")
            }
            guard state.commit <= last(image).index else {
                throw MastersViolation(
                    "commit \(state.commit) stored, last entry is \(last(image).index)")
            }
        }
        image.hardState = state
    }
}

/// Mistakes of a disk.
enum StoreMutant: String, CaseIterable {
    case voteNotPersisted, termNotPersisted
}

/// Something that must never happen did.
struct MastersViolation: Error, CustomStringConvertible {
    let description: String

    init(_ description: String) { self.description = description }
}
