import Model
import Needles
import PeerCalls
import RPC
import ReplicaControl
import Replication
import Synchronization
import Testing
import WireMessages

@testable import Volume
@testable import VolumeAPI

/// Copies and deletions by tools, on a server whose leader has a catalog.
@Suite(.timeLimit(.minutes(2))) struct ToolMembershipTests {
    typealias Remote = VolumeRPCTests.Remote
    private static let path = "/3,01aabbccdd"

    /// Runs `body` with a source whose volume 3 has one file, and a target without volumes.
    private func run(_ body: (Remote, Remote, CatalogMaster) async throws -> Void) async throws {
        try await VolumeRPCTests.run { source in
            #expect(try await source.fixture.post(Self.path, [1]).status == 201)
            try await CatalogMaster.run { target, master in
                try await target.peer.deleteVolume(3)
                #expect(master.changes.isEmpty, "the leader is not asked about its own deletion")
                try await body(source, target, master)
            }
        }
    }

    private func copy(_ source: Remote, _ target: Remote) async throws {
        _ = try await VolumeCopyTests.copy(from: source.address.long, to: target)
    }

    private func delete(_ remote: Remote, onlyEmpty: Bool = false) async -> RPCError? {
        await remote.status {
            try await $0.unary(
                Pb.volumeDelete,
                .with {
                    $0.volumeID = 3
                    $0.onlyEmpty = onlyEmpty
                })
        }
    }

    private func tail(_ source: Remote, _ target: Remote) async -> RPCError? {
        await target.status {
            try await $0.unary(
                Pb.volumeTailReceiver,
                .with {
                    $0.volumeID = 3
                    $0.sourceVolumeServer = source.address.long
                })
        }
    }

    @Test("The leader's copy opens inactive and marked, although the volume has one replica")
    func joining() async throws {
        try await run { source, target, master in
            let request = VolumeServerPb_VolumeCopyRequest.with {
                $0.volumeID = 3
                $0.sourceDataNode = source.address.long
                $0.isJoining = true
            }
            try await target.call {
                try await $0.serverStreaming(Pb.volumeCopy, request) { for try await _ in $0 {} }
            }
            #expect(target.replicaStatus?.phase == .inactive && master.changes.isEmpty)
            #expect(target.fixture.files.contains("3.held"))
        }
    }

    @Test("A tool's copy is inactive until it joins, and tailing then brings back nothing old")
    func copyAndTail() async throws {
        try await run { source, target, master in
            master.decide { _ in
                #expect(target.replicaStatus?.phase == .inactive)
                try? await target.activate()
            }
            try await copy(source, target)
            let service = target.fixture.service
            let wanted = ReplicaChange(
                .join, volume: 3, url: service.url, directoryID: service.store.directoryIDs[0])
            #expect(master.changes == [wanted] && target.replicaStatus?.phase == .single)
            #expect(try await target.fixture.post(Self.path, [2]).status == 201)
            #expect(await tail(source, target) == nil)
            #expect(try await target.fixture.send("GET", Self.path).body == [2])
        }
    }

    @Test(
        "Tailing a fellow member writes nothing; tailing another cluster is an unreplicated change",
        arguments: ["", "other"])
    func tailing(cluster: String) async throws {
        try await VolumeRPCTests.run(topologyID: cluster) { source in
            #expect(try await source.fixture.post(Self.path, [1]).status == 201)
            source.fixture.service.store.volume(3)?.setReadOnly("ends the tail at once")
            try await CatalogMaster.run { target, _ in
                let volume = try #require(target.fixture.service.store.volume(3))
                try await target.activate(peers: [source.address.http])
                #expect(await tail(source, target) == nil)
                #expect(volume.info.fileCount == 0)
                try await target.activate()
                #expect(await tail(source, target) == nil)
                #expect(volume.info.fileCount == 1)
                #expect(target.replicaStatus?.hasUnreplicatedChanges == true)
            }
        }
    }

    @Test("A member keeps its files when it is told to tail a stale replica in its own cluster")
    func tailingStaleReplica() async throws {
        try await VolumeRPCTests.run(topologyID: CatalogMaster.topologyID) { source in
            #expect(try await source.fixture.post(Self.path, [1]).status == 201)
            source.fixture.service.store.volume(3)?.setReadOnly("ends the tail at once")
            try await CatalogMaster.run { target, _ in
                try await target.activate()
                #expect(try await target.fixture.post(Self.path, [2]).status == 201)
                let error = await tail(source, target)
                #expect(error?.code == .failedPrecondition)
                #expect(error?.message.contains("weed volume merge") == true)
                #expect(try await target.fixture.send("GET", Self.path).body == [2])
                #expect(target.fixture.service.store.volume(3)?.info.fileCount == 1)
            }
        }
    }

    @Test("A restarted server refuses to tail until a master has responded")
    func tailingAfterRestart() async throws {
        try await VolumeRPCTests.run { target in
            target.fixture.service.replicas.follow(.unknown)
            let service = VolumeRPCService(service: target.fixture.service, topologyID: { "a" })
            let volume = try #require(service.service.store.volume(3))
            let error = await #expect(throws: RPCError.self) {
                try await service.tailRule(for: volume, from: target.address)
            }
            #expect(error?.code == .unavailable)
        }
    }

    @Test("A copy that the leader refuses is deleted")
    func refusedCopy() async throws {
        try await run { source, target, master in
            master.decide { change throws(PeerError) in
                throw PeerError(change.kind == .join ? .refused : .notFound, "no room")
            }
            let error = await #expect(throws: PeerError.self) { try await copy(source, target) }
            #expect(error?.description.contains("no room; the copy was deleted") == true)
            #expect(!target.fixture.files.contains { $0.hasPrefix("3.") })
        }
    }

    @Test("A member is replaced by equal content only, any other replica as without a catalog")
    func replacing() async throws {
        try await run { source, target, master in
            master.decide { _ in try? await target.activate() }
            try await copy(source, target)
            try await copy(source, target)
            #expect(try await target.fixture.post(Self.path, [2]).status == 201)
            let error = await #expect(throws: PeerError.self) { try await copy(source, target) }
            #expect(error?.description.contains("it is a member") == true)
            #expect(try await target.fixture.send("GET", Self.path).body == [2])
            #expect(try await target.fixture.post(Self.path, [3]).status == 201)

            try await target.reconfigure(.standBy(Standby(isMember: false, witnesses: [])))
            try await copy(source, target)
            #expect(try await target.fixture.send("GET", Self.path).body == [1])
        }
    }

    @Test("A tool deletes a replica only if the leader agrees, and waits out an election")
    func deleting() async throws {
        try await CatalogMaster.run { remote, master async throws in
            #expect(try await remote.fixture.post(Self.path, [1]).status == 201)
            #expect(await delete(remote, onlyEmpty: true)?.code == .failedPrecondition)
            #expect(master.changes.isEmpty)

            master.decide { _ throws(PeerError) in throw PeerError(.refused, "it is needed") }
            #expect(await delete(remote)?.message.contains("it is needed") == true)
            #expect(try await remote.fixture.send("GET", Self.path).body == [1])

            master.decide { _ throws(PeerError) in
                if master.changes.count == 2 { throw PeerError(.unreachable, "no leader") }
                try await remote.peer.deleteVolume(3)
            }
            #expect(await delete(remote) == nil)
            #expect(master.changes.map(\.kind) == [.remove, .remove, .remove])
            #expect(await delete(remote)?.code == .notFound)
        }
    }
}
