import Model
import Testing
import ReplicaControl

@testable import Master

@Suite("Redirects and caches") struct RedirectTests {
    @Test(arguments: [
        ("https://files.example.org/weed01", "https://files.example.org/weed01"),
        ("files.example.org/", "http://files.example.org"), ("/file", "/file"),
        ("[::1]:80", "http://[::1]:80"),
    ]) func publicAddresses(address: String, target: String) async throws {
        try await withMaster { master in
            let server = FakeServer("127.0.0.1:8080")
            server.add(VolumeInfo(id: 44))
            var report = server.report
            report.publicURL = address
            try await master.core.report(report, from: server)
            let response = try await http(master.port, "GET", "/44,01637037d6?a=<b>")
            #expect(response.headers["location"] == target + "/44,01637037d6?a=%3Cb%3E")
            #expect(response.headers["cache-control"] == "no-store")
        }
    }

    /// RFC 9110, 9.3.2 and RFC 9111, 5.2.2.5: HEAD tells what GET tells, and no cache keeps what changes.
    @Test func headsAndCaches() async throws {
        try await withMaster { master in
            let server = FakeServer("127.0.0.1:8080")
            server.add(VolumeInfo(id: 44))
            try await master.core.report(server.report, from: server)
            for path in [
                "/dir/assign", "/dir/assign?pretty=y", "/dir/assign?ttl=x",
                "/dir/lookup?volumeId=44",
                "/dir/lookup?volumeId=45", "/44,01637037d6", "/45,01637037d6", "/dir/status",
                "/a//b",
                "/cluster/status", "/healthz", "/", "/no/such",
            ] {
                let got = try await http(master.port, "GET", path)
                let head = try await http(master.port, "HEAD", path)
                #expect(head.status == got.status && head.body.isEmpty, "\(path)")
                #expect(got.headers["cache-control"] == "no-store", "\(path)")
                #expect(got.headers["content-length"] == "\(got.body.utf8.count)", "\(path)")
                // the time, and how long what has just been counted is
                func lines(_ response: Response) -> [String: String] {
                    response.headers.filter { !["date", "content-length"].contains($0.key) }
                }
                #expect(lines(head) == lines(got), "\(path)")
            }
        }
    }
}
