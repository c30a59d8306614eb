import Foundation
import Model
import Needles
import RPC
import Testing
import ReplicaControl
import WireMessages

@testable import Volume

/// What tools of SeaweedFS read of volumes and write into them.
@Suite(.timeLimit(.minutes(2))) struct BackupTests {
    typealias Remote = VolumeRPCTests.Remote

    private func missing(_ remote: Remote, since: UInt64) async throws -> [UInt8] {
        try await remote.call { client in
            try await client.serverStreaming(
                Pb.volumeIncrementalCopy,
                .with {
                    $0.volumeID = 3
                    $0.sinceNs = since
                }
            ) { try await $0.reduce(into: [UInt8]()) { $0 += $1.fileContent } }
        }
    }

    @Test("A backup grows by the bytes it lacks")
    func incremental() async throws {
        try await VolumeRPCTests.run { remote in
            let volume = try #require(remote.fixture.service.store.volume(3))
            var copy = Array(try volume.snapshot.read(at: 0, count: 8))
            var since: UInt64 = 0
            for round in 1...3 {
                for key in 1...5 {
                    let data = [UInt8](repeating: UInt8(round), count: key * 1000)
                    #expect(try await remote.fixture.post("/3,0\(key)aabbccdd", data).status == 201)
                }
                _ = try await remote.fixture.send("DELETE", "/3,01aabbccdd")
                copy += try await missing(remote, since: since)
                since = volume.lastAppend
                let status = try await remote.call {
                    try await $0.unary(Pb.volumeSyncStatus, .with { $0.volumeID = 3 })
                }
                #expect(status.tailOffset == UInt64(copy.count) && status.compactRevision == 0)
                #expect(status.replication == "000" && status.version == 3 && status.ttl == "")
                let index = try volume.legacyIndex().length
                let data = try volume.snapshot.read(at: 0, count: copy.count)
                #expect(status.idxFileSize == index && copy == data)
                #expect(try await missing(remote, since: since).isEmpty)
            }
            let absent = await remote.status {
                try await $0.unary(Pb.volumeSyncStatus, .with { $0.volumeID = 78 })
            }
            #expect(absent?.message == "not found volume id 78")
        }
    }

    @Test("Every file is sent once, as it is now, in the order of the data file")
    func allNeedles() async throws {
        try await VolumeRPCTests.run { remote in
            for key in [5, 1, 3, 2] {
                let stored = try await remote.fixture.post(
                    "/3,0\(key)aabbccdd", [UInt8(key)], filename: "f\(key)", type: "a/b")
                #expect(stored.status == 201)
            }
            #expect(
                try await remote.fixture.post("/3,05aabbccdd", Array("hello".utf8)).status == 201)
            _ = try await remote.fixture.send("DELETE", "/3,03aabbccdd")
            let files = try await remote.call { client in
                try await client.serverStreaming(Pb.readAllNeedles, .with { $0.volumeIds = [3] }) {
                    try await $0.reduce(into: [VolumeServerPb_ReadAllNeedlesResponse]()) {
                        $0.append($1)
                    }
                }
            }
            #expect(files.map(\.needleID) == [1, 2, 5])
            #expect(files.map(\.needleBlob) == [[1], [2], Array("hello".utf8)])
            // as SeaweedFS tells it
            #expect(files[2].crc == 421_273_531)
            #expect(files[0].name == Array("f1".utf8) && files[0].mime == Array("a/b".utf8))
            #expect(files[0].cookie == 0xaabb_ccdd && files[0].volumeID == 3)
            let absent = await remote.status { client in
                try await client.serverStreaming(Pb.readAllNeedles, .with { $0.volumeIds = [79] }) {
                    for try await _ in $0 {}
                }
            }
            #expect(absent?.message == "not found volume id 79")
        }
    }

    private func write(
        _ blob: [UInt8], _ key: UInt64, to remote: Remote
    ) async -> RPCError? {
        await remote.status {
            try await $0.unary(
                Pb.writeNeedleBlob,
                .with {
                    $0.volumeID = 3
                    $0.needleID = key
                    $0.size = Int32(truncatingIfNeeded: blob.count)
                    $0.needleBlob = blob
                })
        }
    }

    @Test("A record of one copy mends another, and damage is refused")
    func records() async throws {
        try await VolumeRPCTests.run { source in
            let stored = try await source.fixture.post(
                "/3,01aabbccdd?ts=1700000000", [1, 2, 3], filename: "one", type: "a/b")
            #expect(stored.status == 201)
            let volume = try #require(source.fixture.service.store.volume(3))
            let size = Int32(try #require(try volume.cookie(of: 1)).size)
            let blob = try await source.call {
                try await $0.unary(
                    Pb.readNeedleBlob,
                    .with {
                        $0.volumeID = 3
                        $0.offset = 8
                        $0.size = size
                    }
                ).needleBlob
            }
            try await VolumeRPCTests.run { target in
                #expect(await write(blob, 1, to: target) == nil)
                let found = try await target.fixture.send("GET", "/3,01aabbccdd")
                #expect(found.status == 200 && found.body == [1, 2, 3])
                #expect(found["content-type"] == "a/b")
                #expect(await write(blob, 2, to: target) == nil)
                #expect(try await target.fixture.send("GET", "/3,02aabbccdd").body == [1, 2, 3])
                var damaged = blob
                damaged[21] ^= 1
                #expect(await write(damaged, 1, to: target)?.message.contains("damaged") == true)
                // a record of SeaweedFS without data deletes what is here
                let empty = Array(blob.prefix(12)) + [UInt8](repeating: 0, count: 20)
                #expect(await write(empty, 1, to: target) == nil)
                #expect(try await target.fixture.send("GET", "/3,01aabbccdd").status == 404)
                #expect(await write(empty, 7, to: target) == nil)
                #expect(try await target.fixture.send("GET", "/3,07aabbccdd").status == 200)
            }
            let bad = await source.status {
                try await $0.unary(
                    Pb.readNeedleBlob,
                    .with {
                        $0.volumeID = 3
                        $0.offset = 1 << 40
                        $0.size = 5
                    })
            }
            #expect(
                bad?.message.hasPrefix("read needle blob offset 1099511627776 size 5: ") == true)
        }
    }

    @Test("A deleted file's row of the index is answered from its record")
    func tombstones() async throws {
        try await VolumeRPCTests.run { remote in
            for key in 1...2 { _ = try await remote.fixture.post("/3,0\(key)aabbccdd", [1]) }
            for key in 1...2 { _ = try await remote.fixture.send("DELETE", "/3,0\(key)aabbccdd") }
            let rows = try await HandoverRPCTests.file(".idx", of: remote)
                .reduce(into: [UInt8]()) { $0 += $1.fileContent }
            var deleted = 0
            // of four rows each offset has 4 bytes, or 5
            let width = rows.count / 4
            for row in stride(from: 0, to: rows.count, by: width) where rows[row + width - 4] == 255
            {
                deleted += 1
                let place = rows[row + 8..<row + 12].reduce(0) { $0 << 8 | Int64($1) } * 8
                let meta = try await remote.call {
                    try await $0.unary(
                        Pb.readNeedleMeta,
                        .with {
                            $0.volumeID = 3
                            $0.needleID = UInt64(rows[row + 7])
                            $0.offset = place
                            $0.size = -1
                        })
                }
                #expect(meta.cookie == 0xaabb_ccdd && meta.appendAtNs > 0)
            }
            #expect(deleted == 2)
            let absent = await remote.status {
                try await $0.unary(Pb.volumeNeedleStatus, .with { $0.volumeID = 99 })
            }
            #expect(absent?.message == "volume not found 99")
        }
    }

    private func receive(
        _ pieces: [VolumeServerPb_ReceiveFileRequest], at remote: Remote
    ) async throws -> VolumeServerPb_ReceiveFileResponse {
        let method = BidirectionalMethod<
            VolumeServerPb_ReceiveFileRequest, VolumeServerPb_ReceiveFileResponse
        >(Pb.receiveFile.path)
        return try await remote.call { client in
            try await client.bidirectional(method) { requests in
                for piece in pieces { try await requests.write(piece) }
            } responses: { responses in
                try await responses.reduce(into: .init()) { $0 = $1 }
            }
        }
    }

    @Test("A file comes to lie beside a volume in pieces, and those of the volume are left alone")
    func receiving() async throws {
        try await VolumeRPCTests.run { remote in
            @Sendable func info(
                _ ext: String, _ change: (inout VolumeServerPb_ReceiveFileInfo) -> Void = { _ in }
            ) -> VolumeServerPb_ReceiveFileRequest {
                .with {
                    $0.info.volumeID = 3
                    $0.info.ext = ext
                    change(&$0.info)
                }
            }
            let pieces: [VolumeServerPb_ReceiveFileRequest] = [
                .with { $0.fileContent = [1, 2] }, .with { $0.fileContent = [] },
                .with { $0.fileContent = [3] },
            ]
            let taken = try await receive([info(".notes")] + pieces, at: remote)
            #expect(taken.error == "" && taken.bytesWritten == 3)
            let found = try await HandoverRPCTests.file(".notes", of: remote)
            #expect(found.reduce(into: [UInt8]()) { $0 += $1.fileContent } == [1, 2, 3])
            let files = remote.fixture.files
            let refused: [([VolumeServerPb_ReceiveFileRequest], String)] = [
                (pieces, "file info must be sent first"), ([.init()], "unknown message type"),
                ([info(".ldb")] + pieces, "volume 3 is in use: cannot overwrite its .ldb"),
                ([info("/../x")], "cannot overwrite"),
                ([info(".notes") { $0.volumeID = 9 }], "volume 9"),
                ([info(".notes") { $0.diskID = 7 }], "invalid disk_id 7"),
                ([info(".ec00") { $0.isEcVolume = true }], "weed volume encode"),
            ]
            for (requests, text) in refused {
                let response = try await receive(requests, at: remote)
                #expect(response.error.contains(text) && response.bytesWritten == 0)
            }
            #expect(remote.fixture.files == files)
            // what is not there is nothing for who asks for nothing of it
            #expect(try await HandoverRPCTests.file(".missing", of: remote, upTo: 0).isEmpty)
            await #expect(throws: PeerError.self) {
                try await HandoverRPCTests.file(".missing", of: remote)
            }
        }
    }
}
