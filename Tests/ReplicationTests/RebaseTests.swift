import Model
import ReplicaControl
import Locks
import Testing

@testable import DiskSupport
@testable import Needles
@testable import Replication

@Suite("Rebase directives and thin peers", .timeLimit(.minutes(2)))
final class RebaseTests {
    private let group: PeerGroup
    private let encoding: Encoding
    /// The state of replica 1, which is full; replica 0 is thin, and replica 2 is empty.
    private let replica: Replica

    init() throws {
        group = try PeerGroup(3)
        for key in NeedleKey(1)...3 { try group.put(key, "file \(key)", in: 0, 1) }
        encoding = try group.bases.encode(group[0], startedAt: group.wallClock + 1000)
        try group.drop(2, in: 0, 1)
        try group[0].rebase(to: encoding)
        replica = Replica(
            group[1], openID: 1, masters: .catalog(authority: 7), now: .zero,
            promises: Promises.Shared())
        for phase in [ReplicaPhase.fenced, .active] {
            replica.change {
                $0.status.phase = phase
                $0.status.epoch = 5
            }
        }
    }

    deinit { group.close() }

    private func rebase(epoch: Epoch = 5, openID: OpenID = 1) async -> StepError.Kind? {
        let rebase = Rebase(to: encoding, tableSources: group.peers(2, 0, isFenced: false))
        let directive = Directive(volume: 1, openID: openID, epoch: epoch, action: .rebase(rebase))
        do {
            _ = try await ReplicaRebase(rebase, of: replica, directive, group).run()
            return nil
        } catch {
            return error.kind
        }
    }

    @Test("the table comes from a peer, unless it arrives damaged", arguments: [false, true])
    func table(isGarbled: Bool) async throws {
        group.interference.withLock {
            $0 = { _, query, reply in
                reply.pieces[0].bytes = Array(reply.pieces[0].bytes.prefix(200))
                if isGarbled, case .table(_, 200) = query { reply.pieces[0].bytes[0] ^= 1 }
            }
        }
        let reads = group.bases.reads
        for _ in 0..<2 { #expect(await rebase() == nil) }
        #expect((group.bases.reads > reads) == isGarbled)
        #expect(group[1].info.compactRevision == 1 && group[1].localSize == group[0].localSize)
        #expect(group.texts(1...3, in: 1) == ["file 1", "-", "file 3"])
    }

    @Test("only a serving replica that knows no newer epoch takes a base")
    func stale() async {
        #expect(await rebase(epoch: 4) == .stale)
        #expect(await rebase(openID: 2) == .stale)
        for phase in [ReplicaPhase.inactive, .fenced, .suspended, .compatibility] {
            replica.change { $0.status.phase = phase }
            #expect(await rebase() == .stale)
        }
        #expect(group[1].base == nil)
    }

    @Test("a fence voids a prepared rebase, and waits for one that is switching")
    func fence() async {
        group.afterWork.withLock { [replica] in
            $0 = {
                guard replica.volume.compactor.prepared.withLock({ $0 != nil }) else { return }
                replica.change { $0.status.epoch = 6 }
            }
        }
        #expect(await rebase() == .stale)
        #expect(group[1].base == nil && !group[1].state.withLock { $0.isCompacting })
        let admitted = Completion<Int>()
        group.afterWork.withLock { [replica] in
            $0 = {
                guard replica.volume.base != nil else { return }
                admitted.complete(replica.state.withLock { $0.admitted })
            }
        }
        #expect(await rebase(epoch: 6) == nil)
        #expect(admitted.result == 1 && replica.state.withLock { $0.admitted } == 0)
    }

    @Test("an unreachable base fails a reconciliation, and no file is recorded as lost")
    func unreachable() async throws {
        let group = group
        let mirror = Reconciliation(.mirror, sources: group.peers(0))
        group.bases.isUnreachable = true
        await #expect(throws: StepError.self) { _ = try await group.reconciler(2).run(mirror) }
        #expect(group[0].damagedKeys == [] && group[2].info.fileCount == 0)
        #expect(try await group.reconciler(0).compare(with: group.peers(2)) == 2)
        group.bases.isUnreachable = false
        _ = try await group.reconciler(2).run(mirror)
        #expect(group.texts(1...3, in: 2) == ["file 1", "-", "file 3"])
    }

    @Test("a full replica heals a file that the base has lost")
    func heal() async throws {
        group.bases.state.withLock { $0.lost = 30..<31 }
        #expect(group.texts([1], in: 0) == ["!"])
        #expect(try await group.reconciler(0).heal(from: group.peers(1), readsAll: true).files == 1)
        try group[0].compact()
        try group[0].commitCompaction()
        #expect(group.texts([1], in: 0) == ["file 1"] && group.haveEqualDigests(0, 1))
    }
}
