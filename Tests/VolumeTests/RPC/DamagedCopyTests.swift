import Foundation
import Model
import Needles
import PeerCalls
import RPC
import Testing
import ReplicaControl
import WireMessages

@testable import Volume

/// Copies of volumes whose source has damage.
@Suite(.timeLimit(.minutes(2))) struct DamagedCopyTests {
    typealias Remote = VolumeRPCTests.Remote

    /// A master that names one replica.
    private struct Master: FakeMaster {
        let url: String
        let grpcPort: Int

        func places(of volume: VolumeID) async throws(PeerError) -> [VolumePlace] {
            [VolumePlace(url: url, publicURL: url, grpcPort: grpcPort)]
        }
    }

    /// Overwrites file 1, deletes file 2 and stores files 3 and 4; returns where these four records lie.
    private func fill(_ server: Remote) async throws -> [Range<UInt64>] {
        let volume = try #require(server.fixture.service.store.volume(3))
        var ends: [UInt64] = []
        for (key, byte) in [(1, 1), (2, 2), (1, 11), (2, 0), (3, 3), (4, 4)] as [(Int, UInt8)] {
            let path = "/3,0\(key)aabbccdd"
            let response =
                try await byte == 0
                ? server.fixture.send("DELETE", path) : server.fixture.post(path, [byte, 255])
            #expect(response.status < 300)
            ends.append(volume.info.size)
        }
        return zip(ends.dropFirst(), ends.dropFirst(2)).map { $0..<$1 }
    }

    private func zero(_ range: Range<UInt64>, on server: Remote) throws {
        let file = try FileHandle(forWritingTo: URL(filePath: "\(server.fixture.directory)/3.dat"))
        try file.seek(toOffset: range.lowerBound)
        try file.write(contentsOf: Data(count: range.count))
        try file.close()
    }

    /// The first byte of each of the four files, or the status.
    private func read(_ server: Remote) async throws -> [Int] {
        var found: [Int] = []
        for key in 1...4 {
            let response = try await server.fixture.send("GET", "/3,0\(key)aabbccdd?proxied=true")
            found.append(response.status == 200 ? Int(response.body.first ?? 0) : response.status)
        }
        return found
    }

    @Test("Without another replica, damaged files stay errors and deleted ones stay deleted")
    func alone() async throws {
        try await VolumeRPCTests.run { source in
            let records = try await fill(source)
            for number in [0, 1, 3] { try zero(records[number], on: source) }
            try await VolumeRPCTests.run { target in
                try await target.peer.deleteVolume(3)
                let last = try await VolumeCopyTests.copy(from: source.address.long, to: target)
                #expect(UInt64(last.processedBytes) == records[3].upperBound)
                #expect(try await read(target) == [500, 404, 3, 500])
                let copy = try #require(target.fixture.service.store.volume(3))
                #expect(try copy.scrub(isReading: true).problemCount == 2)
                #expect(Set(copy.damagedFiles.keys.map(\.key)) == [1, 4])
                #expect(try await target.fixture.post("/3,01aabbccdd", [12, 255]).status == 201)
                #expect(try await target.fixture.send("DELETE", "/3,04aabbccdd").status == 202)
                #expect(try await read(target) == [12, 404, 3, 404])
            }
        }
    }

    @Test("Two replicas that are damaged in different files make an intact copy")
    func healed() async throws {
        try await VolumeRPCTests.run { source in
            try await VolumeRPCTests.run { other in
                let records = try await fill(source)
                for number in [0, 3] { try zero(records[number], on: source) }
                try zero(try await fill(other)[2], on: other)
                let master = Master(
                    url: other.fixture.service.url, grpcPort: other.address.grpcPort)
                try await VolumeRPCTests.run(master: master) { target in
                    try await target.peer.deleteVolume(3)
                    _ = try await VolumeCopyTests.copy(from: source.address.long, to: target)
                    #expect(try await read(target) == [11, 404, 3, 4])
                    let copy = try #require(target.fixture.service.store.volume(3))
                    #expect(try copy.scrub(isReading: true).problemCount == 0 && !copy.isReadOnly)
                }
            }
        }
    }

    @Test("A gap is still known on the copy, although a compaction removed its bytes")
    func gap() async throws {
        try await VolumeRPCTests.run { source in
            let lost = try await fill(source)[0]
            let store = source.fixture.service.store
            try store.unmount(3)
            try zero(lost, on: source)
            for name in source.fixture.files where name.contains(".lmdb") || name == "3.idx" {
                try FileManager.default.removeItem(atPath: "\(source.fixture.directory)/\(name)")
            }
            try store.mount(3)
            // The gap held the overwrite of file 1. Nothing shows that it held no change of file 2.
            #expect(try await read(source) == [500, 500, 3, 4])
            #expect(try await source.fixture.send("GET", "/3,01aabbccdd").status == 500)
            #expect(try await source.fixture.send("GET", "/3,09aabbccdd").status == 500)
            try store.volume(3)?.compact()
            try store.volume(3)?.commitCompaction()
            try await VolumeRPCTests.run { target in
                try await target.peer.deleteVolume(3)
                _ = try await VolumeCopyTests.copy(from: source.address.long, to: target)
                let gaps = target.fixture.service.store.volume(3)?.inheritedGaps
                #expect(gaps?.bytes == UInt64(lost.count))
                #expect(try await read(target) == [500, 500, 500, 500])
                target.fixture.service.store.volume(3)?.setReadOnly(nil)
                #expect(try await read(target) == [1, 404, 3, 4])
            }
        }
    }
}
