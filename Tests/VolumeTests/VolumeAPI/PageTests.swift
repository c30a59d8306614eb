import Foundation
import Model
import Locks
import Testing
import ReplicaControl

@testable import Needles
@testable import Volume
@testable import VolumeAPI

@Suite("The page of a volume server")
struct PageTests {
    private static let path = "/3,01637037d6"

    private func page(_ server: ServiceFixture, _ query: String = "") async throws -> String {
        try await server.send("GET", "/ui/index.html\(query)").text
    }

    @Test("Volumes are found and sorted, and what was asked for stays text")
    func table() async throws {
        try await ServiceFixture.run { server async throws in
            for id in 4...6 as ClosedRange<VolumeID> {
                try await VolumePeer(service: server.service).allocateVolume(
                    AllocateVolume(id: id, collection: id == 5 ? "Photos" : ""))
            }
            #expect(try await server.post(Self.path, [1, 2, 3]).status == 201)
            let all = try await page(server)
            #expect(all.contains("<h1>The replicas on this server are healthy</h1>"))
            #expect(all.contains("<dt>Files</dt><dd>1</dd>"))
            let found = try await page(server, "?q=photo")
            #expect(
                found.contains("<output>1 of 4</output>") && found.contains(#"scope="row">5</th>"#))
            let hostile = try await page(server, "?q=%3Cscript%3Ex")
            #expect(hostile.contains("value=\"&lt;script&gt;x\"") && !hostile.contains("<script>x"))
            let turned = try await page(server, "?sort=-id")
            let places = ["3", "6"].compactMap {
                turned.range(of: "scope=\"row\">\($0)</th>")?.lowerBound
            }
            #expect(places.count == 2 && places[0] > places[1])
        }
    }

    @Test("A browser is led to the page")
    func root() async throws {
        try await ServiceFixture.run { server async throws in
            let response = try await server.send("GET", "/", [("Accept", "text/html,*/*")])
            #expect(response.status == 302 && response["location"] == "ui/index.html")
            #expect(try await server.send("GET", "/").status == 400)
        }
    }

    @Test("A truncated damage list is reported as a lower bound")
    func truncatedDamage() async throws {
        try await ServiceFixture.run { server async throws in
            let volume = try #require(server.service.store.volume(3))
            volume.state.withLock {
                $0.damage.add(1, .init(cookie: 0x6370_37d6, offset: 8, found: "noise"))
                $0.damage.markTruncated()
            }
            #expect(try await page(server).contains("At least 1 file is damaged on this server"))
            #expect(
                Array(server.service.makeReport().condition.problems.texts.values)
                    == ["volume 3 has at least 1 damaged file (3,01637037d6)"])
        }
    }

    @Test("A damaged file is told of until it is gone, to the master too")
    func damage() async throws {
        try await ServiceFixture.run { server async throws in
            #expect(try await server.post(Self.path, [1, 2, 3]).status == 201)
            server.service.reads.failures.report(
                FileID(volume: 3, key: 1, cookie: 0x6370_37d6),
                NeedleError.damaged(3, offset: 8, expected: "a needle", found: "<noise>"))
            let file = URL(fileURLWithPath: server.directory + "/3.dat")
            let handle = try FileHandle(forUpdating: file)
            // behind the head of the record are its length and its first byte
            try handle.seek(toOffset: 8 + 16 + 4)
            try handle.write(contentsOf: Data([9]))
            try handle.close()
            let told = try await page(server)
            #expect(told.contains("<h2>1 file is damaged on this server</h2>"))
            #expect(told.contains("found &lt;noise&gt;</li>"))
            let problems = server.service.makeReport().condition.problems.texts
            #expect(
                problems == [
                    "volumes in \(server.directory)": "volume 3 has 1 damaged file (3,01637037d6)"
                ])
            for (cookie, name) in [(UInt32(0), "3,01637037d6"), (5, "3,0100000000")] {
                server.service.reads.failures.report(
                    FileID(volume: 3, key: 1, cookie: cookie),
                    NeedleError.damaged(3, offset: 8, expected: "a needle", found: "noise"))
                #expect(
                    Array(server.service.makeReport().condition.problems.texts.values)
                        == ["volume 3 has 1 damaged file (\(name))"])
            }
            try await VolumePeer(service: server.service).deleteVolume(3)
            #expect(server.service.makeReport().condition.problems.texts.isEmpty)
            #expect(try await !page(server).contains("damaged on this server"))
        }
    }

    @Test("A volume that cannot be used, and a master that does not answer, come first")
    func healthIssues() async throws {
        try await ServiceFixture.run(master: SilentMaster()) { server async throws in
            let file = URL(fileURLWithPath: server.directory + "/8.dat")
            try Data([99]).write(to: file)
            _ = try? await server.service.loadNewVolumes()
            while server.service.state.withLock({ $0.heartbeatFailure }) == nil {
                await Task.yield()
            }
            let page = try await page(server)
            #expect(page.contains("<h1>Some files cannot be read: 2 problems found</h1>"))
            #expect(
                page.contains("<li>volume 8: ") && page.contains("<li>&lt;nobody&gt; is there</li>")
            )
            let problem = server.service.makeReport().condition.problems.texts[
                "volumes in \(server.directory)"]
            #expect(problem?.hasPrefix("volume 8 is unavailable: ") == true, "\(problem ?? "")")
        }
    }
}

/// A master that takes no reports.
private struct SilentMaster: FakeMaster {
    let authority: UInt64? = nil

    func report(_ report: ServerReport) async throws(PeerError) -> ReportReply {
        throw PeerError(.unreachable, "<nobody> is there")
    }
}
