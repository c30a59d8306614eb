import Model
import Needles
import PeerCalls
import RPC
import Testing
import ReplicaControl
import WireMessages

@testable import Volume

/// A volume whose files come one by one, and is mounted then.
@Suite(.timeLimit(.minutes(2))) struct ReceivingTests {
    private typealias Remote = VolumeRPCTests.Remote

    private func receive(
        _ id: VolumeID, _ ext: String, _ bytes: [UInt8], of length: Int? = nil,
        collection: String = "", at remote: Remote
    ) async throws -> VolumeServerPb_ReceiveFileResponse {
        let method = BidirectionalMethod<
            VolumeServerPb_ReceiveFileRequest, VolumeServerPb_ReceiveFileResponse
        >(Pb.receiveFile.path)
        return try await remote.call { client in
            try await client.bidirectional(method) { requests in
                try await requests.write(
                    .with {
                        $0.info.volumeID = id
                        $0.info.ext = ext
                        $0.info.collection = collection
                        $0.info.fileSize = UInt64(length ?? bytes.count)
                    })
                for start in stride(from: 0, to: bytes.count, by: 100) {
                    let piece = Array(bytes[start..<min(start + 100, bytes.count)])
                    try await requests.write(.with { $0.fileContent = piece })
                }
            } responses: { responses in
                try await responses.reduce(into: .init()) { $0 = $1 }
            }
        }
    }

    private func content(_ ext: String, of remote: Remote) async throws -> [UInt8] {
        try await HandoverRPCTests.file(ext, of: remote).reduce(into: []) { $0 += $1.fileContent }
    }

    private func mount(_ id: VolumeID, at remote: Remote) async -> RPCError? {
        await remote.status { try await $0.unary(Pb.volumeMount, .with { $0.volumeID = id }) }
    }

    @Test("A volume arrives in three files and serves once it is mounted")
    func volumes() async throws {
        try await VolumeRPCTests.run { remote in
            let fixture = remote.fixture
            let store = remote.fixture.service.store
            let data = (0..<1000).map { UInt8(truncatingIfNeeded: $0) }
            for (file, data) in [("01", data), ("02", []), ("03", [3])] {
                #expect(try await fixture.post("/3,\(file)00000007", data).status == 201)
            }
            #expect(try await fixture.send("DELETE", "/3,0300000007").status == 202)
            var files: [(ext: String, bytes: [UInt8])] = []
            for ext in [".vif", ".idx", ".dat"] {
                files.append((ext, try await content(ext, of: remote)))
            }
            try await remote.peer.allocateVolume(AllocateVolume(id: 5))
            // one that is not here, and one that is and has no files yet
            for (id, collection) in [(VolumeID(9), "a.b-c"), (5, "")] {
                for (ext, bytes) in files {
                    #expect(store.volume(id) == nil || ext == ".vif")
                    let taken = try await receive(
                        id, ext, bytes, collection: collection, at: remote)
                    #expect(taken.error == "" && taken.bytesWritten == UInt64(bytes.count))
                }
                #expect(await mount(id, at: remote) == nil)
                #expect(store.volume(id)?.collection == collection)
                #expect(try await fixture.send("GET", "/\(id),0100000007").body == data)
                #expect(try await fixture.send("GET", "/\(id),0200000007").status == 200)
                #expect(try await fixture.send("GET", "/\(id),0300000007").status == 404)
            }
            #expect(!fixture.files.contains { $0.hasSuffix(".note") || $0.hasSuffix(".incoming") })
            // from here on they are not overwritten
            let before = fixture.files
            for id in [VolumeID(3), 5, 9] {
                for (ext, bytes) in files {
                    let response = try await receive(id, ext, bytes, at: remote)
                    #expect(response.error.contains("volume \(id) already exists"))
                }
            }
            #expect(fixture.files == before)
        }
    }

    @Test("What came in part is no volume, not after a start either, and can be deleted")
    func parts() async throws {
        try await VolumeRPCTests.run { remote in
            let fixture = remote.fixture
            let store = remote.fixture.service.store
            let data = try await content(".dat", of: remote)
            let short = try await receive(9, ".dat", data, of: data.count + 1, at: remote)
            #expect(short.error.contains("expected \(data.count + 1) bytes, found \(data.count)"))
            #expect(store.failedVolumes[9] == nil && !fixture.files.contains("9.note"))
            #expect(await mount(9, at: remote)?.message.contains("not found on disk") == true)
            #expect(try await receive(9, ".dat", data, at: remote).error == "")
            #expect(store.failedVolumes[9]?.contains("mount it when") == true)
            // a file on its way
            let file = try store.receive(".idx", of: 9, collection: "", diskType: "", length: 0)
            #expect(throws: NeedleError.self) {
                try store.receive(".idx", of: 9, collection: "", diskType: "", length: 0)
            }
            #expect(await mount(9, at: remote)?.message.contains("still being received") == true)
            file.abandon()
            #expect(store.volume(9) == nil && fixture.files.contains("9.note"))
            try await remote.peer.deleteVolume(9)
            #expect(!fixture.files.contains { $0.hasPrefix("9.") })
            try await remote.peer.allocateVolume(AllocateVolume(id: 9))
        }
    }
}
