import Foundation
import Model
import Needles
import Testing

@testable import Volume

/// A replica with a `.held` file under masters without a catalog, where no directive removes it.
@Suite(.timeLimit(.minutes(2))) struct SealedReplicaTests {
    @Test("It serves reads, and no replica applies a change that it gets", arguments: [1, 2])
    func refusesChanges(copies: Int) async throws {
        try await CopiesFixture.run(copies) { cluster in
            let (old, new) = ("/3,01637037d6", "/3,02637037d6")
            try await cluster.makeVolume(3, on: Array(0..<copies), replication: UInt8(copies - 1))
            #expect(try await cluster[0].post(old, [1]).status == 201)
            let store = cluster[0].service.store
            let marker = cluster[0].directory + "/3.held"
            func reopen(after change: () throws -> Void) throws {
                try store.unmount(3)
                try change()
                try store.mount(3)
            }
            try reopen { try Data().write(to: URL(filePath: marker)) }
            #expect(try await cluster[0].post(new, [2]).status == 503)
            #expect(try await cluster[0].send("DELETE", old).status == 503)
            for server in cluster.servers {
                #expect(try await server.send("GET", old).body == [1])
                // A replica that had applied the changes would have appended their records.
                let info = try #require(server.service.store.volume(3)).info
                #expect(info.fileCount == 1 && info.deleteCount == 0)
            }
            try reopen { try FileManager.default.removeItem(atPath: marker) }
            #expect(try await cluster[0].post(new, [2]).status == 201)
        }
    }
}
