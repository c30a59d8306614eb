import Foundation
import Model
import Needles
import PeerCalls
import RPC
import Locks
import Testing
import ReplicaControl
import WireMessages

@testable import Volume
@testable import VolumeAPI

/// What an operator's commands ask of a volume server.
@Suite(.timeLimit(.minutes(2))) struct OperatorTests {
    typealias Remote = VolumeRPCTests.Remote

    @Test("A volume is let go and served again, and what is not there is told as SeaweedFS does")
    func mounting() async throws {
        try await VolumeRPCTests.run { remote in
            #expect(try await remote.fixture.post("/3,01aabbccdd", [1, 2, 3]).status == 201)
            for _ in 0..<2 {
                try await remote.call {
                    _ = try await $0.unary(Pb.volumeUnmount, .with { $0.volumeID = 3 })
                }
            }
            #expect(try await remote.fixture.send("GET", "/3,01aabbccdd").status == 404)
            for _ in 0..<2 {
                try await remote.call {
                    _ = try await $0.unary(Pb.volumeMount, .with { $0.volumeID = 3 })
                }
            }
            #expect(try await remote.fixture.send("GET", "/3,01aabbccdd").body == [1, 2, 3])
            try await remote.call {
                _ = try await $0.unary(Pb.volumeUnmount, .with { $0.volumeID = 88 })
            }
            let absent = await remote.status {
                try await $0.unary(Pb.volumeMount, .with { $0.volumeID = 88 })
            }
            #expect(absent?.message == "volume 88 not found on disk")
        }
    }

    @Test("Where copies go is changed; what is wrong is told in the answer, and changes nothing")
    func configuring() async throws {
        try await VolumeRPCTests.run { remote in
            func configure(_ id: UInt32, _ replication: String) async throws -> String {
                try await remote.call {
                    try await $0.unary(
                        Pb.volumeConfigure,
                        .with {
                            $0.volumeID = id
                            $0.replication = replication
                        }
                    ).error
                }
            }
            let volume = try #require(remote.fixture.service.store.volume(3))
            #expect(try await configure(3, "010") == "")
            #expect("\(volume.replication)" == "010")
            #expect(
                try await configure(3, "9x9")
                    == "volume configure 3 replication \"9x9\": unexpected replication type: 9x9")
            #expect("\(volume.replication)" == "010")
            let absent = try await configure(77, "000")
            #expect(absent.contains("volume 77 not found on disk"))
            #expect(absent.contains("failed to restore mount"))
        }
    }

    private func set(
        _ remote: Remote, maintenance: Bool, version: UInt32
    ) async throws -> VolumeServerPb_VolumeServerState {
        try await remote.call {
            try await $0.unary(
                Pb.setState,
                .with {
                    $0.state = .with {
                        $0.maintenance = maintenance
                        $0.version = version
                    }
                }
            ).state
        }
    }

    @Test("Maintenance begins and ends for who names the version, and refuses what changes volumes")
    func maintenance() async throws {
        try await VolumeRPCTests.run { remote in
            let stale = await remote.status {
                try await $0.unary(Pb.setState, .with { $0.state.version = 5 })
            }
            #expect(
                stale?.message == "version mismatch for VolumeServerState (got 0, want 5)")
            let nothing = try await remote.call { try await $0.unary(Pb.setState, .init()).state }
            #expect(nothing == .init())
            let begun = try await set(remote, maintenance: true, version: 0)
            #expect(begun.maintenance && begun.version == 1)
            let told = try await remote.call { try await $0.unary(Pb.getState, .init()).state }
            #expect(told == begun)
            #expect(remote.fixture.service.makeReport().condition.isInMaintenance)
            let url = remote.fixture.service.url
            let calls: [@Sendable (RPCClient) async throws -> Void] = [
                { _ = try await $0.unary(Pb.allocateVolume, .with { $0.volumeID = 9 }) },
                { _ = try await $0.unary(Pb.volumeConfigure, .with { $0.volumeID = 3 }) },
                { _ = try await $0.unary(Pb.volumeMarkWritable, .with { $0.volumeID = 3 }) },
                { _ = try await $0.unary(Pb.vacuumVolumeCommit, .with { $0.volumeID = 3 }) },
                { _ = try await $0.unary(Pb.vacuumVolumeCleanup, .with { $0.volumeID = 3 }) },
                { _ = try await $0.unary(Pb.batchDelete, .with { $0.fileIds = ["3,01aabbccdd"] }) },
                { _ = try await $0.unary(Pb.writeNeedleBlob, .with { $0.volumeID = 1 }) },
                {
                    try await $0.serverStreaming(Pb.volumeCopy, .with { $0.volumeID = 3 }) {
                        for try await _ in $0 {}
                    }
                },
                {
                    try await $0.serverStreaming(Pb.vacuumVolumeCompact, .with { $0.volumeID = 3 })
                    {
                        for try await _ in $0 {}
                    }
                },
            ]
            for (index, call) in calls.enumerated() {
                let refusal = await remote.status(call)
                #expect(
                    refusal?.message == "volume server \(url) is in maintenance mode", "\(index)")
            }
            let received = await remote.status { client in
                try await client.bidirectional(
                    BidirectionalMethod<
                        VolumeServerPb_ReceiveFileRequest, VolumeServerPb_ReceiveFileResponse
                    >(Pb.receiveFile.path)
                ) { _ in
                } responses: {
                    for try await _ in $0 {}
                }
            }
            #expect(received?.message == "volume server \(url) is in maintenance mode")
            // clients go on, and a server that is emptied lets go of its volumes
            #expect(try await remote.fixture.post("/3,01aabbccdd", [1]).status == 201)
            #expect(try await remote.fixture.send("GET", "/3,01aabbccdd").status == 200)
            try await remote.peer.deleteVolume(3)
            #expect(try await !set(remote, maintenance: false, version: 1).maintenance)
            try await remote.peer.allocateVolume(AllocateVolume(id: 4))
        }
    }

    @Test("The state is in SeaweedFS's file, and outlives the server")
    func stateFile() throws {
        let directory = "/tmp/server-state-\(UUID().uuidString)"
        try FileManager.default.createDirectory(
            atPath: directory, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let configuration = StoreConfiguration(directories: [
            .init(path: "/nowhere", maxVolumes: 1, indexPath: directory)
        ])
        let state = try ServerState(configuration)
        try state.change(to: .with { $0.maintenance = true })
        let file = URL(filePath: "\(directory)/state.pb")
        #expect(try Array(Data(contentsOf: file)) == [8, 1, 16, 1])
        #expect(try ServerState(configuration).value == state.value)
        try Data([7, 7]).write(to: file)
        let error = #expect(throws: NeedleError.self) { try ServerState(configuration) }
        #expect(error?.description.contains("cannot read the maintenance state") == true)
    }

    @Test("Who left goes on serving, is unhealthy, and may leave again")
    func leaving() async throws {
        try await VolumeRPCTests.run { remote in
            #expect(try await remote.fixture.post("/3,01aabbccdd", [1]).status == 201)
            #expect(try await remote.fixture.send("GET", "/healthz").status == 200)
            for _ in 0..<2 {
                try await remote.call {
                    _ = try await $0.unary(Pb.volumeServerLeave, .init())
                }
                #expect(try await remote.fixture.send("GET", "/healthz").status == 503)
            }
            #expect(try await remote.fixture.send("GET", "/3,01aabbccdd").status == 200)
        }
        let master = RecordingMaster()
        try await ServiceFixture.run(master: master) { fixture in
            _ = try await VolumeRPCService(service: fixture.service).volumeServerLeave(
                request: .init(), context: ServerContext(address: "", port: 0))
            #expect(master.gone == [fixture.service.store.serverID])
        }
    }

    @Test("A check names damaged files, and takes their volumes out of writing when asked to")
    func scrubbing() async throws {
        try await VolumeRPCTests.run { remote in
            for key in 1...3 {
                let data = [UInt8](repeating: UInt8(key), count: 100)
                #expect(try await remote.fixture.post("/3,0\(key)aabbccdd", data).status == 201)
            }
            try await remote.peer.allocateVolume(AllocateVolume(id: 4))
            func scrub(
                _ mode: UInt32, marks: Bool = false, ids: [UInt32] = []
            ) async throws -> VolumeServerPb_ScrubVolumeResponse {
                try await remote.call {
                    try await $0.unary(
                        Pb.scrubVolume,
                        .with {
                            $0.mode = mode
                            $0.volumeIds = ids
                            $0.markBrokenVolumesReadonly = marks
                        })
                }
            }
            for mode: UInt32 in [1, 2, 3, 5] {
                let sound = try await scrub(mode)
                #expect(sound.totalVolumes == 2 && sound.totalFiles == 3)
                #expect(sound.brokenVolumeIds.isEmpty && sound.details.isEmpty)
            }
            let file = try FileHandle(
                forUpdating: URL(filePath: "\(remote.fixture.directory)/3.dat"))
            try file.seek(toOffset: 60)
            try file.write(contentsOf: Data([99]))
            let volume = try #require(remote.fixture.service.store.volume(3))
            let broken = try await scrub(2, ids: [3])
            #expect(broken.brokenVolumeIds == [3] && broken.details.count == 1)
            #expect(
                broken.details.first?.contains("volume 3: file 3,01aabbccdd is damaged") == true)
            #expect(!volume.isReadOnly)
            _ = try await set(remote, maintenance: true, version: 0)
            #expect(try await scrub(3, marks: true).brokenVolumeIds == [3] && !volume.isReadOnly)
            _ = try await set(remote, maintenance: false, version: 1)
            _ = try await scrub(3, marks: true)
            #expect(volume.isReadOnly)
            remote.fixture.service.state.withLock { $0.isScrubbing = true }
            let second = await remote.status {
                try await $0.unary(Pb.scrubVolume, .with { $0.mode = 1 })
            }
            #expect(second?.message.contains("a scrub is already running") == true)
            remote.fixture.service.state.withLock { $0.isScrubbing = false }
            for (mode, ids, refusal) in [
                (99, [], "unsupported volume scrub mode 99"), (1, [78], "volume id 78 not found"),
            ] as [(UInt32, [UInt32], String)] {
                let error = await #expect(throws: PeerError.self) {
                    try await scrub(mode, ids: ids)
                }
                #expect(error.map { "\($0)".contains(refusal) } == true)
            }
        }
    }
}
