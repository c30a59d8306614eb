import Foundation
import Log
import Model
import Needles
import RPC
import Sockets
import Testing
import ReplicaControl
import WireMessages

@testable import Volume

/// What servers and tools of SeaweedFS ask of ours, and what ours takes from theirs.
@Suite(.timeLimit(.minutes(2))) struct HandoverRPCTests {
    typealias Remote = VolumeRPCTests.Remote

    /// The messages of a file of volume 3.
    static func file(
        _ ext: String, of remote: Remote, upTo end: UInt64 = UInt64(Int64.max),
        ignoresAbsence: Bool = false, revision: UInt32 = .max
    ) async throws -> [VolumeServerPb_CopyFileResponse] {
        try await remote.call { client in
            try await client.serverStreaming(
                Pb.copyFile,
                .with {
                    $0.volumeID = 3
                    $0.ext = ext
                    $0.stopOffset = end
                    $0.compactionRevision = revision
                    $0.ignoreSourceFileNotFound = ignoresAbsence
                }
            ) { responses in try await responses.reduce(into: []) { $0.append($1) } }
        }
    }

    private func status(
        _ remote: Remote
    ) async throws -> VolumeServerPb_ReadVolumeFileStatusResponse {
        try await remote.call {
            try await $0.unary(Pb.readVolumeFileStatus, .with { $0.volumeID = 3 })
        }
    }

    @Test("An index is as long as it was told, and refused when it does not fit the data any more")
    func index() async throws {
        try await VolumeRPCTests.run { remote in
            // an empty file is told from none by its time
            let empty = try await HandoverRPCTests.file(".idx", of: remote, upTo: 0)
            #expect(empty.count == 1 && empty[0].modifiedTsNs > 0 && empty[0].fileContent.isEmpty)
            for key in 1...9 {
                _ = try await remote.fixture.post("/3,0\(key)aabbccdd", [UInt8(key)])
            }
            _ = try await remote.fixture.send("DELETE", "/3,02aabbccdd")
            let told = try await status(remote)
            #expect(told.idxFileSize == 10 * 16 && told.fileCount == 9)
            let sent = try await HandoverRPCTests.file(
                ".idx", of: remote, upTo: told.idxFileSize, revision: 0)
            let bytes = sent.reduce(into: [UInt8]()) { $0 += $1.fileContent }
            #expect(bytes.count == Int(told.idxFileSize))
            // the last row is that of the delete, the last record
            #expect(Array(bytes.suffix(16).prefix(8)) == [0, 0, 0, 0, 0, 0, 0, 2])
            #expect(Array(bytes.suffix(4)) == [255, 255, 255, 255])

            _ = try await remote.fixture.post("/3,05aabbccdd", [55])
            let changed = await #expect(throws: PeerError.self) {
                try await HandoverRPCTests.file(".idx", of: remote, upTo: told.idxFileSize)
            }
            #expect(changed?.description.contains("changed while it was copied") == true)
            // who names no end wants what there is
            #expect(try await HandoverRPCTests.file(".idx", of: remote).count > 1)
            // our own servers do without
            let none = try await HandoverRPCTests.file(".idx", of: remote, ignoresAbsence: true)
            #expect(none.isEmpty)
            await #expect(throws: PeerError.self) {
                try await HandoverRPCTests.file(".idx", of: remote, revision: 7)
            }
            await #expect(throws: PeerError.self) {
                try await HandoverRPCTests.file(".ecx", of: remote)
            }
        }
    }

    @Test("Records since a time are sent in pieces, then signs of life, then the end")
    func tail() async throws {
        try await VolumeRPCTests.run { remote in
            _ = try await remote.fixture.post("/3,01aabbccdd", [1])
            let volume = try #require(remote.fixture.service.store.volume(3))
            let since = volume.lastAppend
            let large = (0..<2_500_000).map { UInt8(truncatingIfNeeded: $0 / 7) }
            _ = try await remote.fixture.post("/3,02aabbccdd", large)
            _ = try await remote.fixture.send("DELETE", "/3,01aabbccdd")
            let sent = try await remote.call { client in
                try await client.serverStreaming(
                    Pb.volumeTailSender,
                    .with {
                        $0.volumeID = 3
                        $0.sinceNs = since
                        $0.idleTimeoutSeconds = 1
                    }
                ) { responses in
                    try await responses.reduce(
                        into: [VolumeServerPb_VolumeTailSenderResponse]()
                    ) { $0.append($1) }
                }
            }
            #expect(Set(sent.map(\.version)) == [3])
            let records = sent.filter { !$0.needleHeader.isEmpty }
            let keys = records.map { Array($0.needleHeader)[11] }
            #expect(keys == [2, 2, 2, 1])
            #expect(records.map(\.isLastChunk) == [false, false, true, true])
            let bytes = records.prefix(3).reduce(into: records[0].needleHeader) {
                $0 += $1.needleBody
            }
            let size = try #require(try volume.cookie(of: 2)).size
            let offset = volume.info.size - 32 - UInt64(bytes.count)
            let stored = try volume.rawRecord(at: offset, size: size)
            #expect(Array(bytes) == stored)
            #expect(Set(sent[records.count...].map(\.isLastChunk)) == [true])
        }
    }

    @Test("Who follows a volume that takes no changes is not kept waiting")
    func frozenTail() async throws {
        try await VolumeRPCTests.run { remote in
            _ = try await remote.fixture.post("/3,01aabbccdd", [1])
            try #require(remote.fixture.service.store.volume(3)).setReadOnly("m", canDelete: false)
            let sent = try await remote.call { client in
                try await client.serverStreaming(
                    Pb.volumeTailSender,
                    .with {
                        $0.volumeID = 3
                        // longer than this test may take
                        $0.idleTimeoutSeconds = 1000
                    }
                ) { responses in try await responses.reduce(into: 0) { count, _ in count += 1 } }
            }
            // the record, and a sign of life
            #expect(sent == 2)
        }
    }

    @Test("What is told of a needle, by its place and by its key")
    func needles() async throws {
        try await VolumeRPCTests.run { remote in
            _ = try await remote.fixture.post("/3,01aabbccdd?ts=1700000000&ttl=5d", [1, 2, 3])
            let volume = try #require(remote.fixture.service.store.volume(3))
            let size = Int32(try #require(try volume.cookie(of: 1)).size)
            func meta(_ key: UInt64) async throws -> VolumeServerPb_ReadNeedleMetaResponse {
                try await remote.call {
                    try await $0.unary(
                        Pb.readNeedleMeta,
                        .with {
                            $0.volumeID = 3
                            $0.needleID = key
                            $0.offset = 8
                            $0.size = size
                        })
                }
            }
            let found = try await meta(1)
            #expect(found.cookie == 0xaabb_ccdd && found.lastModified == 1_700_000_000)
            #expect(found.ttl == "5d" && found.appendAtNs == volume.lastAppend)
            await #expect(throws: PeerError.self) { try await meta(2) }
            @Sendable func status(
                _ key: UInt64
            ) async throws -> VolumeServerPb_VolumeNeedleStatusResponse {
                try await remote.call {
                    try await $0.unary(
                        Pb.volumeNeedleStatus,
                        .with {
                            $0.volumeID = 3
                            $0.needleID = key
                        })
                }
            }
            let known = try await status(1)
            #expect(known.crc == found.crc && known.size == UInt32(size) && known.ttl == "5d")
            await #expect(throws: PeerError.self) { try await status(2) }
        }
    }

    /// Hands out files of a volume as a server of SeaweedFS does.
    private struct Original: RPCService {
        let files: [String: [UInt8]]

        func register(in routes: inout RPCRoutes) {
            routes.unary(Pb.readVolumeFileStatus, readVolumeFileStatus)
            routes.serverStreaming(Pb.copyFile, copyFile)
        }

        func readVolumeFileStatus(
            request: VolumeServerPb_ReadVolumeFileStatusRequest, context: ServerContext
        ) async throws -> VolumeServerPb_ReadVolumeFileStatusResponse {
            .with {
                $0.volumeID = request.volumeID
                $0.datFileSize = UInt64(files[".dat"]?.count ?? 0)
                $0.idxFileSize = UInt64(files[".idx"]?.count ?? 0)
            }
        }

        func copyFile(
            request: VolumeServerPb_CopyFileRequest,
            response: RPCWriter<VolumeServerPb_CopyFileResponse>, context: ServerContext
        ) async throws {
            let content = files[request.ext] ?? []
            try await response.write(
                .with { $0.fileContent = Array(content.prefix(Int(clamping: request.stopOffset))) })
        }
    }

    @Test("Empty files of SeaweedFS, which only its index tells from deletes, are copied too")
    func emptyFiles() async throws {
        var parts = #filePath.split(separator: "/")
        parts.removeLast(3)
        let base = "/\(parts.joined(separator: "/"))/Fixtures/golden/10-zero-length/11"
        let files = try [".dat", ".idx", ".vif"].map {
            ($0, Array(try Data(contentsOf: URL(filePath: base + $0))))
        }
        var logger = Logger(label: "test")
        logger.logLevel = .critical
        let source = try await RPCServer.start(
            host: "127.0.0.1", port: 0,
            services: [Original(files: Dictionary(uniqueKeysWithValues: files))],
            loops: .shared, logger: logger)
        try await VolumeRPCTests.run { target in
            let address = PeerAddress(host: "127.0.0.1", port: 8080, grpcPort: source.port)
            try await target.call { client in
                try await client.serverStreaming(
                    Pb.volumeCopy,
                    .with {
                        $0.volumeID = 11
                        $0.sourceDataNode = address.long
                    }
                ) { responses in for try await _ in responses {} }
            }
            for fid in ["11,02bfb39a720e", "11,02c8655238f2"] {
                let found = try await target.fixture.send("GET", "/\(fid)")
                #expect(found.status == 200 && found.body.isEmpty)
            }
            #expect(!target.fixture.files.contains { $0.hasSuffix(".incoming") })
        }
        await source.shutdown(grace: .seconds(1))
    }
}
