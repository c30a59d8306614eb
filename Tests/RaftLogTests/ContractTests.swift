import Raft
import RaftLog
import TestSupport
import Testing

/// Random operations, right and wrong ones, give the same answers as the plain model, now and after
/// a reopening.
@Suite struct ContractTests {
    @Test(arguments: 0..<12) func `random operations agree with the model`(round: Int) throws {
        var random = Seed("log contract \(round)")
        let seed = random.value
        let directory = try MasterDirectory()
        var log = try directory.open()
        defer { log.close() }
        var oracle = Oracle(node: log.nodeID)
        var taken = 0
        for step in 0..<250 {
            let operation = Operation.random(oracle, &random)
            let isTaken = failure { () throws(RaftLogError) in try operation.run(log) } == nil
            let isRight = (try? operation.run(on: &oracle)) != nil
            #expect(isTaken == isRight, "seed \(seed) step \(step): \(operation)")
            if isTaken { taken += 1 }
            if step % 40 == 39 {
                log.close()
                log = try directory.open()
            }
            #expect(try log.load() == oracle.image, "seed \(seed) step \(step): \(operation)")
            #expect(log.nodeState == oracle.nodeState, "seed \(seed) step \(step): \(operation)")
            #expect(try log.last == oracle.last)
            #expect(try log.firstIndex == oracle.before.index + 1)
            if isTaken != isRight { return }
        }
        #expect(taken > 60, "seed \(seed)")
    }

    @Test func `a pledge can be repeated but not changed`() throws {
        let directory = try MasterDirectory()
        try directory.withLog { log throws in
            let genesis = log.genesis()
            try log.pledge(genesis)
            try log.pledge(genesis)
            let other = log.genesis(
                with: [], ClusterIdentity(cluster: cluster.cluster, recoveryNumber: 1))
            #expect(throws: RaftLogError.self) { try log.pledge(other) }
            #expect(try log.genesis?.entry == genesis.entry)
        }
    }

    @Test func `merged batches leave what single ones leave`() throws {
        let one = try MasterDirectory()
        let all = try MasterDirectory()
        let batches = [
            PersistBatch(
                entries: [entry(2), entry(3), entry(4)],
                hardState: HardState(term: 1, vote: 0, commit: 2)),
            PersistBatch(truncateFrom: 4, hardState: HardState(term: 2, vote: 7, commit: 2)),
            PersistBatch(truncateFrom: 3, entries: [entry(3, term: 2), entry(4, term: 2)]),
            PersistBatch(hardState: HardState(term: 2, vote: 7, commit: 4)),
        ]
        let genesis = Genesis(
            identity: cluster,
            membership: Membership([Member(id: 5, role: .voter, address: "h:1")]))
        let images = try [one, all].map { directory in
            try directory.withLog { log throws in
                try log.markJoining(cluster)
                try log.persist([
                    PersistBatch(entries: [genesis.entry], hardState: HardState(term: 1))
                ])
                if directory === one {
                    for batch in batches { try log.persist([batch]) }
                } else {
                    try log.persist(batches)
                }
                return try log.load()
            }
        }
        #expect(images[0] == images[1])
        #expect(images[0].entries.map(\.term) == [1, 1, 2, 2])
    }
}

/// One thing somebody may do to a log.
enum Operation: CustomStringConvertible {
    case persist([PersistBatch])
    case save(Snapshot, compactTo: UInt64)
    case pledge(Genesis)

    func run(_ log: RaftLog) throws(RaftLogError) {
        switch self {
        case .persist(let batches): try log.persist(batches)
        case .save(let snapshot, let index): try log.saveSnapshot(snapshot, compactTo: index)
        case .pledge(let genesis): try log.pledge(genesis)
        }
    }

    func run(on oracle: inout Oracle) throws {
        switch self {
        case .persist(let batches): try oracle.persist(batches)
        case .save(let snapshot, let index): try oracle.save(snapshot, compactTo: index)
        case .pledge(let genesis): try oracle.pledge(genesis)
        }
    }

    var description: String {
        switch self {
        case .persist(let batches): "persist \(batches)"
        case .save(let snapshot, let index):
            "save entry \(snapshot.index) term \(snapshot.term), compact to \(index)"
        case .pledge: "pledge"
        }
    }

    static func random(_ oracle: Oracle, _ random: inout Seed) -> Operation {
        let kind = random.below(10)
        if kind == 0 || (oracle.nodeState.phase == .blank && kind < 8) {
            let recoveryNumber = random.below(8) == 0 ? 1 : 0 as UInt64
            return .pledge(
                Genesis(
                    identity: ClusterIdentity(
                        cluster: cluster.cluster, recoveryNumber: recoveryNumber),
                    membership: Membership([
                        Member(id: oracle.node, role: .voter, address: "h:1")
                    ])))
        }
        if kind < 3 {
            let index = UInt64(random.below(Int(oracle.last.index) + 2))
            let term = (oracle.term(at: index) ?? 1) + (random.below(6) == 0 ? 1 : 0)
            return .save(
                snapshot(index, term, oracle), compactTo: UInt64(random.below(Int(index) + 4)))
        }
        var batches: [PersistBatch] = []
        var state = oracle
        for _ in 0...random.below(3) {
            let batch = batch(state, &random)
            batches.append(batch)
            try? state.persist([batch])
        }
        return .persist(batches)
    }

    private static func snapshot(_ index: UInt64, _ term: UInt64, _ oracle: Oracle) -> Snapshot {
        Snapshot(
            index: index, term: term, identity: oracle.nodeState.identity ?? cluster,
            membership: Membership([Member(id: oracle.node, role: .voter, address: "h:1")]),
            state: [UInt8](repeating: UInt8(truncatingIfNeeded: index), count: 30))
    }

    /// Mostly one that may follow, sometimes one that may not.
    private static func batch(_ oracle: Oracle, _ random: inout Seed) -> PersistBatch {
        var batch = PersistBatch()
        var term = max(oracle.hardState.term, 1)
        if random.below(4) == 0 { term += 1 }
        var last = oracle.last
        let commit = max(oracle.hardState.commit, oracle.snapshot?.index ?? 0)
        if random.below(12) == 0 {
            let index = commit + UInt64(random.below(6))
            let kept = oracle.term(at: index) ?? term
            batch.snapshot = snapshot(index, random.below(3) == 0 ? term : kept, oracle)
            if oracle.term(at: index) != batch.snapshot?.term { last = (index, term) }
        } else if random.below(4) == 0 {
            let from = max(1, commit + UInt64(random.below(4)))
            batch.truncateFrom = from
            if from <= last.index { last = (from - 1, oracle.term(at: from - 1) ?? 0) }
        }
        for _ in 0..<random.below(4) {
            let gap = random.below(40) == 0 ? 2 : 1 as UInt64
            last = (last.index + gap, random.below(40) == 0 ? max(term, 2) - 1 : term)
            batch.entries.append(entry(last.index, term: last.term))
        }
        if random.below(3) > 0 || term > oracle.hardState.term {
            let isSame = term == oracle.hardState.term
            var vote = isSame ? oracle.hardState.vote : UInt64(random.below(3))
            if random.below(20) == 0 { vote += 1 }
            let room =
                last.index > oracle.hardState.commit ? last.index - oracle.hardState.commit : 0
            let extra = UInt64(random.below(Int(room) + 1)) + (random.below(30) == 0 ? 2 : 0)
            batch.hardState = HardState(
                term: random.below(30) == 0 ? term - 1 : term, vote: vote,
                commit: oracle.hardState.commit + extra)
        }
        return batch
    }
}

extension Seed {
    fileprivate mutating func below(_ bound: Int) -> Int { Int.random(in: 0..<bound, using: &self) }
}
