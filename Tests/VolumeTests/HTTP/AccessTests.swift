import Access
import Foundation
import Sockets
import Testing

@testable import RPC
@testable import Volume
@testable import VolumeAPI

extension VolumeConfiguration {
    mutating func restrict(
        to whiteList: [String] = [], _ change: (inout AccessPolicy) -> Void = { _ in }
    ) {
        var policy = AccessPolicy(whiteList: whiteList.compactMap { IPNetwork($0) })
        change(&policy)
        access = AccessControl(policy)
    }
}

@Suite struct AccessTests {
    private let keys = TokenKeys(key: "secret", lifetime: 600)

    @Test func everyRouteRefusesAnUnlistedCallerUnlessItIsOpen() async throws {
        let open = [
            "/status", "/healthz", "/readyz", "/ui/index.html", "/favicon.ico", "/stats/disk",
            "/stats/memory", "/stats/counter", "/stats/tls",
        ]
        try await ServiceFixture.run({ $0.restrict() }) { server async throws in
            #expect(try await server.post("/3,07c0ffee42", [1, 2, 3]).status == 201)
            let manifest = #"{"size":3,"chunks":[{"fid":"3,07c0ffee42","offset":0,"size":3}]}"#
            #expect(
                try await server.post("/3,0800000001?cm=true", Array(manifest.utf8)).status == 201)
            let data = try FileHandle(forUpdating: URL(filePath: server.directory + "/3.dat"))
            // The first byte of the body follows the superblock, the header and the length.
            try data.seek(toOffset: 8 + 16 + 4)
            try data.write(contentsOf: Data([9]))
            try data.close()
            #expect(try await server.send("GET", "/3,07c0ffee42").status == 500)
            let pages = ["/status", "/ui/index.html"]
            for path in pages {
                #expect(try await server.send("GET", path).text.contains("3,07c0ffee42"), "\(path)")
            }

            server.service.configuration.access.replace(
                with: AccessPolicy(whiteList: [try #require(IPNetwork("10.0.0.0/8"))]))
            for path in FixedRoute.allCases.map(\.rawValue) + ["/3,0700000001", "/3,0800000001"] {
                let text = try await server.send("GET", path).text
                #expect(!text.contains("c0ffee42"), "\(path)")
                #expect(text.contains("3,07xxxxxxxx") || !pages.contains(path), "\(path)")
            }
            for path in FixedRoute.allCases.map(\.rawValue) + ["/3,01637037d6", "/3/01/a", "/x"] {
                for method in ["POST", "PUT", "DELETE"] {
                    let response = try await server.send(method, path, body: [])
                    #expect(response.status == (open.contains(path) ? 200 : 401), "\(path)")
                    #expect(open.contains(path) || response.body.isEmpty)
                }
            }
            #expect(try await server.send("GET", "/3,01637037d6").status == 404)
        }
    }

    /// A new route fails this test until it refuses web pages, or is listed as harmless here.
    @Test(arguments: [("Origin", "http://127.0.0.1:8333"), ("Sec-Fetch-Site", "same-origin")])
    func everyRouteRefusesAPageUnlessItIsListed(name: String, value: String) async throws {
        let readOnly = [
            "/status", "/healthz", "/readyz", "/ui/index.html", "/favicon.ico", "/stats/disk",
            "/stats/memory", "/stats/counter", "/stats/tls",
        ]
        try await ServiceFixture.run({ $0.restrict() }) { server async throws in
            func status(_ method: String, _ path: String, _ more: [(String, String)] = [])
                async throws -> Int
            {
                try await server.send(method, path, [(name, value)] + more, body: [1])
                    .status
            }
            for path in FixedRoute.allCases.map(\.rawValue) {
                for method in ["GET", "POST", "PUT", "DELETE", "OPTIONS"] {
                    #expect(
                        try await status(method, path) == (readOnly.contains(path) ? 200 : 403),
                        "\(method) \(path)")
                }
            }
            let file = "/3,07c0ffee42"
            #expect(try await server.post(file, [1]).status == 201)
            for method in ["PUT", "DELETE"] {
                #expect(try await status(method, file) == 403)
                #expect(
                    try await status(method, file, [("\(MemberMessage.epochHeader)", "1")]) == 403)
                #expect(try await status(method, file + "?type=replicate") == 403)
            }
            #expect(try await status("GET", file) == 200)
        }
    }

    @Test func everyMethodRefusesAnUnlistedCallerDespiteKeys() async throws {
        try await ServiceFixture.run({ $0.restrict { $0.writeTokens = keys } }) { server in
            var routes = RPCRoutes()
            VolumeRPCService(service: server.service).register(in: &routes)
            let rules = ServerRules(routes: routes, fast: FastPath(), messageBytes: 1)
            #expect(routes.handlers.count > 30)
            for path in routes.handlers.keys {
                let error = await #expect(throws: RPCError.self, "\(path)") {
                    try await rules.admit(Caller("192.0.2.7"), to: path)
                }
                #expect(error?.message.contains("-whiteList") == true, "\(path)")
                #expect(rules.admits(Caller("127.0.0.1"), to: path), "\(path)")
            }
            #expect(!rules.admits(Caller("127.0.0.1"), to: "/a.Service/Undeclared"))
        }
    }

    @Test func writesNeedTheirToken() async throws {
        try await ServiceFixture.run({ $0.restrict { $0.writeTokens = keys } }) {
            server async throws in
            let refused = try await server.post("/3,01637037d6", [1])
            #expect(refused.status == 401)
            #expect(refused.text.hasPrefix(#"{"error":"wrong jwt: no token"#))
            let jwt = try #require(keys.sign("3,01637037d6", count: 2))
            #expect(try await server.post("/3,01637037d6?jwt=\(jwt)", [1]).status == 201)
            let bearer = [("Authorization", "BEARER \(jwt)")]
            #expect(try await server.post("/3,01637037d6_1", [1], headers: bearer).status == 201)
            #expect(try await server.post("/3,02deadbeef", [1], headers: bearer).status == 401)
            let cookie = [("Cookie", "x=y; AT=\(jwt)")]
            #expect(try await server.send("DELETE", "/3/01637037d6", cookie).status == 202)
            // Reads have a key of their own.
            #expect(try await server.send("GET", "/3,02637037d6").status == 200)
            let batch = "/delete?fid=3,01637037d6&jwt=\(jwt)"
            #expect(try await server.send("POST", batch, body: []).status == 401)
        }
    }

    @Test func readsNeedTheirTokenOnceItIsRequired() async throws {
        try await ServiceFixture.run({ $0.restrict() }) { server async throws in
            _ = try await server.post("/3,01637037d6", [65])
            var policy = AccessPolicy()
            for (isRequired, status) in [(false, 200), (true, 401)] {
                policy.readTokens = TokenKeys(key: "secret", lifetime: 1, isRequired: isRequired)
                server.service.configuration.access.replace(with: policy)
                #expect(try await server.send("GET", "/3,01637037d6").status == status)
            }
            let jwt = try #require(keys.sign("3,01637037d6"))
            #expect(try await server.send("GET", "/3,01637037d6?jwt=\(jwt)").text == "A")
            let quoted = [("Cookie", "AT=\"\(jwt)\"")]
            #expect(try await server.send("GET", "/3,01637037d6", quoted).text == "A")
        }
    }
}
