import Foundation
import Model
import Needles
import ReplicaControl
import Testing

@testable import Volume

@Suite(.timeLimit(.minutes(2))) struct ScrubStatusTests {
    @Test func damageThatNobodyReadsIsNamedInStatus() async throws {
        try await ServiceFixture.run({ $0.scrubPeriodSeconds = 2 }) { server async throws in
            #expect(try await server.post("/3,01637037d6", [1, 2, 3]).status == 201)
            let file = try FileHandle(
                forUpdating: URL(fileURLWithPath: server.directory + "/3.dat"))
            try file.seek(toOffset: 8 + 16 + 4)
            try file.write(contentsOf: Data([9]))
            try file.close()
            let volume = try #require(server.service.store.volume(3))
            while volume.damagedKeys.isEmpty || volume.scrubStatus.scrubbedAt == nil {
                try await Task.sleep(for: .milliseconds(20))
            }
            let status = try await server.send("GET", "/status").text
            #expect(
                status.contains(#""DamagedFiles":["3,01637037d6"]"#)
                    && status.contains("ScrubbedAt"))
            let report = server.service.makeReport()
            #expect(report.condition.problems.texts.values.contains { $0.contains("3,01637037d6") })
            #expect((report.statuses[3]?.scrubbedAt ?? 0) > 0)
        }
    }
}
