import Model
import PeerCalls
import RPC
import ReplicaControl
import Sockets
import Locks
import Testing
import WireMessages

@Suite(.timeLimit(.minutes(2))) struct DirectiveTests {
    private static let peers = [
        ReplicaPeer(address: PeerAddress(host: "::1", port: 80, grpcPort: 7), openID: 4, fence: 0),
        ReplicaPeer(address: PeerAddress(host: "b", port: 81), openID: .max),
    ]
    private static let actions: [Directive.Action] = [
        .fence(resetsChanges: true), .fence(resetsChanges: false), .prepare, .remove,
        .activate(Activation(mode: .epochs, replication: .single, peers: ["a:1", "b:2"])),
        .activate(Activation(mode: .single, replication: nil, peers: [])),
        .standBy(Standby(isMember: true, witnesses: ["a:1"], reason: "one is down")),
        .reconcile(Reconciliation(.merge, sources: peers, savesDisplaced: true)),
        .heal(from: peers, readsAll: true), .compare(with: peers),
        .moveToDirectory(DirectoryID(bits: .max)),
        .rebase(Rebase(to: nil, acceptsLoss: true)),
        .rebase(Rebase(to: ShardMessageTests.encoding, tableSources: peers)),
    ]

    private static func directive(_ action: Directive.Action = .prepare) -> Directive {
        Directive(volume: 3, openID: .max, epoch: 9, action: action)
    }

    @Test("Every directive arrives as it was sent")
    func directives() throws {
        for sent in DirectiveTests.actions.map(DirectiveTests.directive) {
            let message = try VolumeServerPb_Directive(
                serializedBytes: sent.message.serializedBytes())
            #expect(try Directive(message) == sent)
        }
        let message = DirectiveTests.directive(.compare(with: DirectiveTests.peers)).message
        #expect(PeerAddress(message.sources[0].address)?.grpcPort == 7)
    }

    @Test("A directive with an unknown value is refused")
    func unknownValues() {
        let changes: [(inout VolumeServerPb_Directive) -> Void] = [
            { $0.action = 0 }, { $0.action = 200 },
            {
                $0.action = 2
                $0.mode = 256
            },
            {
                $0.action = 4
                $0.rule = 3
            }, { $0.sources = [.init()] },
            {
                $0.action = 10
                $0.base = [9]
            },
        ]
        for change in changes {
            var message = DirectiveTests.directive().message
            change(&message)
            #expect(#expect(throws: StepError.self) { try Directive(message) }?.kind == .refused)
        }
    }

    @Test("Every result arrives as it was sent, also an empty digest and replication 000")
    func results() throws {
        var status = ReplicaStatus(openID: 1)
        status.epoch = 2
        status.phase = .suspended
        status.standby = 3
        status.isWitness = true
        status.hasUnreplicatedChanges = true
        status.hasFingerprints = true
        status.isIncomplete = true
        status.damagedFiles = 4
        status.hints = 5
        status.configured = .single
        status.base = ShardMessageTests.encoding
        status.localSize = 9
        var reply = DirectiveReply(status: status)
        reply.digest = ReplicaDigest()
        reply.files = 6
        reply.displaced = 7
        reply.unresolved = 8
        let results: [DirectiveResult] =
            [.success(reply), .success(DirectiveReply(status: ReplicaStatus(openID: 1)))]
            + StepError.Kind.allCases.map { .failure(StepError($0, "why")) }
        for sent in results {
            let bytes = VolumeServerPb_DirectiveResult(sent, index: 0).serializedBytes()
            #expect(try VolumeServerPb_DirectiveResult(serializedBytes: bytes).result == sent)
        }
    }

    /// Answers the second directive twice, one that does not exist, and not the first.
    private struct Careless: RPCService {
        func register(in routes: inout RPCRoutes) {
            routes.serverStreaming(VolumeServerPb_VolumeServer.direct) { _, response, _ in
                let results = [(1, "first"), (1, "again"), (2, "stray")].map {
                    VolumeServerPb_DirectiveResult(.failure(StepError(.stale, $1)), index: $0)
                }
                try await response.write(.with { $0.results = results })
            }
        }
    }

    @Test("Each directive gets one result; a missing one is unreachable")
    func missingResults() async throws {
        let server = try await Quiet.serve(Careless())
        let channels = PeerChannels(loops: .shared)
        let peer = RemoteVolumeServer(Quiet.address(server.port), channels: channels)
        let received = Mutex<[Int: [DirectiveResult]]>([:])
        let directives = [DirectiveTests.directive(), DirectiveTests.directive()]
        let error = await #expect(throws: PeerError.self) {
            try await peer.direct(directives, timeout: .seconds(60)) { index, result in
                received.withLock { $0[index, default: []].append(result) }
            }
        }
        let results = received.withLock { $0 }
        #expect(error?.kind == .unreachable)
        #expect(results == [1: [.failure(StepError(.stale, "first"))]])
        await channels.close()
        await server.shutdown(grace: .seconds(1))
    }
}
