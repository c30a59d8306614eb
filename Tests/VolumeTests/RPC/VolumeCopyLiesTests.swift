import Log
import Model
import PeerCalls
import RPC
import Sockets
import Locks
import Testing
import WireMessages

@testable import Volume

/// Sources that send other things than they were asked for.
@Suite(.timeLimit(.minutes(2))) struct VolumeCopyLiesTests {
    /// Has an empty volume 3, and sends each of these in two pieces.
    private struct Source: RPCService {
        /// Where the second piece of the data file is said to begin.
        let secondStart: UInt64
        let infoBytes: Int

        func register(in routes: inout RPCRoutes) {
            routes.unary(Pb.readVolumeFileStatus) { request, _ in
                .with {
                    $0.volumeID = request.volumeID
                    $0.datFileSize = 8
                }
            }
            routes.serverStreaming(Pb.copyFile) { request, response, _ in
                // the head of a data file of version 3
                let pieces: [[UInt8]] =
                    switch request.ext {
                    case ".dat": [[3, 0, 0, 0], [0, 0, 0, 0]]
                    case ".vif":
                        Array(repeating: Array(repeating: 0x20, count: infoBytes), count: 2)
                    default: []
                    }
                for (index, piece) in pieces.enumerated() {
                    try await response.write(
                        .with {
                            $0.fileContent = piece
                            $0.startOffset = index == 0 ? 0 : secondStart
                        })
                }
            }
        }
    }

    /// What copying volume 3 from such a source leads to; no file is left if it fails.
    private func copy(_ source: Source) async throws -> String? {
        let server = try await RPCServer.start(
            host: "127.0.0.1", port: 0, services: [source], loops: .shared, logger: .silent)
        let address = PeerAddress(host: "127.0.0.1", port: 8080, grpcPort: server.port)
        let problem = Mutex<String?>(nil)
        try await VolumeRPCTests.run { target in
            try await target.peer.deleteVolume(3)
            let files = target.fixture.files
            do {
                _ = try await VolumeCopyTests.copy(from: address.long, to: target)
            } catch {
                problem.withLock { $0 = "\(error)" }
                #expect(target.fixture.files == files)
            }
        }
        await server.shutdown(grace: .seconds(1))
        return problem.withLock { $0 }
    }

    @Test("They are refused, and leave nothing")
    func lies() async throws {
        #expect(try await copy(Source(secondStart: 0, infoBytes: 0)) == nil)
        let far = try await copy(Source(secondStart: .max, infoBytes: 0))
        #expect(far?.contains("expected 8 bytes of data, found more") == true)
        let long = try await copy(Source(secondStart: 0, infoBytes: 600_000))
        #expect(long?.contains("expected at most 1048576 bytes of .vif, found more") == true)
    }
}
