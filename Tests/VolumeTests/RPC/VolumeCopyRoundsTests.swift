@testable import ClusterClient
import Foundation
import Log
import Model
import Needles
import PeerCalls
import RPC
import Sockets
import Locks
import Testing
import ReplicaControl
import VolumeCopy
import WireMessages

@testable import Volume

@Suite("Copies of volumes that change meanwhile", .timeLimit(.minutes(2)))
struct VolumeCopyRoundsTests {
    /// A server whose volume 3 grows with every question after its length.
    private final class Growing: RPCService {
        private let data: [UInt8]
        /// How long the volume is at each question; the last one stays.
        private let lengths: [UInt64]
        /// As a server of SeaweedFS it sends every file from its begin.
        private let isSeaweedFS: Bool
        private let state = Mutex((questions: 0, ranges: [Range<UInt64>]()))

        /// What was sent.
        var ranges: [Range<UInt64>] { state.withLock { $0.ranges } }

        init(_ data: [UInt8], _ lengths: [UInt64], isSeaweedFS: Bool) {
            self.data = data
            self.lengths = lengths
            self.isSeaweedFS = isSeaweedFS
        }

        func register(in routes: inout RPCRoutes) {
            routes.unary(Pb.readVolumeFileStatus, readVolumeFileStatus)
            routes.serverStreaming(Pb.copyFile, copyFile)
        }

        func readVolumeFileStatus(
            request: VolumeServerPb_ReadVolumeFileStatusRequest, context: ServerContext
        ) async throws -> VolumeServerPb_ReadVolumeFileStatusResponse {
            let length = state.withLock { state in
                defer { state.questions += 1 }
                return lengths[min(state.questions, lengths.count - 1)]
            }
            return .with {
                $0.volumeID = request.volumeID
                $0.datFileSize = length
            }
        }

        func copyFile(
            request: VolumeServerPb_CopyFileRequest,
            response: RPCWriter<VolumeServerPb_CopyFileResponse>, context: ServerContext
        ) async throws {
            guard request.ext == ".dat" else { return }
            let range = (isSeaweedFS ? 0 : request.startOffset)..<request.stopOffset
            state.withLock { $0.ranges.append(range) }
            try await response.write(
                .with {
                    $0.fileContent = Array(data[Int(range.lowerBound)..<Int(range.upperBound)])
                    $0.startOffset = range.lowerBound
                })
        }
    }

    /// Runs `body` with a server without volumes, and a source that has had `changes[n]` changes at the
    /// n-th question: 11 files are written, then the first is deleted.
    ///
    /// `body` also gets the length of the data file after each change.
    private func run(
        _ changes: [Int], isSeaweedFS: Bool = false, content: [UInt8] = [1],
        _ body: (VolumeCopyTests.Remote, PeerAddress, Growing, [UInt64]) async throws -> Void
    ) async throws {
        try await VolumeRPCTests.run { writer in
            let volume = try #require(writer.fixture.service.store.volume(3))
            var lengths = [volume.info.size]
            for key in 10...20 {
                #expect(try await writer.fixture.post("/3,\(key)aabbccdd", content).status == 201)
                lengths.append(volume.info.size)
            }
            #expect(try await writer.fixture.send("DELETE", "/3,10aabbccdd").status == 202)
            lengths.append(volume.info.size)
            let file = URL(filePath: "\(writer.fixture.directory)/3.dat")
            let source = Growing(
                Array(try Data(contentsOf: file)), changes.map { lengths[$0] },
                isSeaweedFS: isSeaweedFS)
            var logger = Logger(label: "test")
            logger.logLevel = .critical
            let server = try await RPCServer.start(
                host: "127.0.0.1", port: 0, services: [source], loops: .shared, logger: logger)
            try await VolumeRPCTests.run { target in
                try await target.peer.deleteVolume(3)
                let address = PeerAddress(host: "127.0.0.1", port: 8080, grpcPort: server.port)
                try await body(target, address, source, lengths)
            }
            await server.shutdown(grace: .seconds(1))
        }
    }

    @Test("What is appended meanwhile is fetched too, and nothing twice", arguments: [false, true])
    func grows(isSeaweedFS: Bool) async throws {
        try await run([9, 11, 12], isSeaweedFS: isSeaweedFS) { target, address, source, lengths in
            _ = try await VolumeCopyTests.copy(from: address.long, to: target)
            #expect(try await target.fixture.send("GET", "/3,20aabbccdd").status == 200)
            #expect(try await target.fixture.send("GET", "/3,10aabbccdd").status == 404)
            #expect(try await target.fixture.send("GET", "/3,11aabbccdd").status == 200)
            let ends = [lengths[9], lengths[11], lengths[12]]
            let starts = isSeaweedFS ? [0, 0, 0] : [0, lengths[9], lengths[11]]
            #expect(source.ranges == zip(starts, ends).map { $0..<$1 })
        }
    }

    @Test(
        "What a source sends again from its begin is within the budget", arguments: [false, true])
    func budget(isSeaweedFS: Bool) async throws {
        let content = [UInt8](repeating: 0, count: 300_000)
        try await run([1, 2, 3], isSeaweedFS: isSeaweedFS, content: content) {
            target, address, _, _ in
            let payments = Atomic<UInt64>(0)
            target.fixture.service.store.maintenance.giveWay {
                payments.add(1, ordering: .relaxed).newValue
            }
            _ = try await VolumeCopyTests.copy(from: address.long, to: target)
            let paid = payments.load(ordering: .relaxed)
            #expect(paid == (isSeaweedFS ? 3 : 1))
        }
    }

    @Test("A volume that never rests is not copied, and leaves nothing")
    func restless() async throws {
        try await run(Array(1...12)) { target, address, source, _ in
            let files = target.fixture.files
            let error = await #expect(throws: PeerError.self) {
                _ = try await VolumeCopyTests.copy(from: address.long, to: target)
            }
            #expect(
                error?.description.contains("volume 3 changes faster than it is copied") == true)
            #expect(source.ranges.count == VolumeTransfer.rounds)
            #expect(target.fixture.files == files)
            guard case .absent = target.fixture.service.store.lookup(3) else {
                Issue.record("the number is still taken")
                return
            }
        }
    }
}
