import Foundation
import Model
import Needles
import Testing
import ReplicaControl

@testable import Volume

/// Large files that are damaged after they were served once.
@Suite struct DamagedReadTests {
    private static let path = "/3,01637037d6"
    private static let data = (0..<1_300_000).map { UInt8(truncatingIfNeeded: $0 &* 31 &+ $0 >> 9) }

    /// Changes one byte of the data of the volume's first file, after any verification of it has lapsed.
    private func damage(_ server: ServiceFixture, at place: Int) async throws {
        let handle = try FileHandle(forUpdating: URL(fileURLWithPath: server.directory + "/3.dat"))
        // file times may advance in steps of some milliseconds
        try await Task.sleep(for: .milliseconds(20))
        try handle.seek(toOffset: UInt64(8 + 16 + 4 + place))
        try handle.write(contentsOf: Data([~Self.data[place]]))
        try handle.close()
    }

    @Test(arguments: ["", "bytes=1199990-1200010", "bytes=0-9,1100000-"])
    func theResponseIs500UntilTheFileIsStoredAgain(_ range: String) async throws {
        try await ServiceFixture.run { server async throws in
            #expect(try await server.post(Self.path, Self.data, filename: "a.png").status == 201)
            #expect(try await server.send("GET", Self.path).body == Self.data)
            try await damage(server, at: 1_200_000)
            _ = try await server.send("HEAD", Self.path)
            let headers = range.isEmpty ? [] : [("Range", range)]
            for _ in 0..<2 {
                #expect(try await server.send("GET", Self.path, headers).status == 500)
            }
            #expect(!server.service.makeReport().condition.problems.texts.isEmpty)
            #expect(try await server.post(Self.path, Self.data, filename: "a.png").status == 201)
            #expect(server.service.makeReport().condition.problems.texts.isEmpty)
            #expect(try await server.send("GET", Self.path).body == Self.data)
        }
    }

    @Test func anotherReplicaResponds() async throws {
        try await CopiesFixture.run(2) { cluster in
            try await cluster.makeVolume(3, on: [0, 1])
            #expect(
                try await cluster[0].post(Self.path, Self.data, filename: "a.png").status == 201)
            #expect(try await cluster[0].send("GET", Self.path).body == Self.data)
            try await damage(cluster[0], at: 1_200_000)
            #expect(try await cluster[0].send("GET", Self.path).body == Self.data)
        }
    }
}
