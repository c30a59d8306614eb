import Bytes
import HTTPServer
import Model
import Locks
import Testing
import ReplicaControl

@testable import Master

@Suite(.timeLimit(.minutes(2))) struct FollowerTests {
    @Test func aFollowerBringsTheLeadersAnswers() async throws {
        try await withMasters { masters in
            let server = FakeServer("127.0.0.1:8080")
            try await masters.cores[0].report(server.report, from: server)
            let given = try await http(masters.ports[1], "GET", "/dir/assign?count=3")
            #expect(given.status == 200 && given.body.hasSuffix(#""count":3}"#))
            let status = try await http(masters.ports[1], "GET", "/dir/status")
            #expect(status.body.contains(#""TopologyId":"a-topology""#))
            #expect(status.body.contains("127.0.0.1:8080"))
            await settled { masters.cores[0].growths.isEmpty }
            #expect(try await http(masters.ports[1], "GET", "/dir/lookup?volumeId=1").status == 200)
            #expect(try await http(masters.ports[1], "HEAD", "/dir/status").status == 200)
            let cluster = try await http(masters.ports[1], "GET", "/cluster/status")
            #expect(!cluster.body.contains(#"{"IsLeader""#))
            #expect(cluster.body.contains(#"{"Leader":"127.0.0.1:\#(masters.ports[0])."#))
            // Leadership moves, and the same masters answer the other way round.
            masters.cluster.elect(2)
            try await masters.cores[1].report(server.report, from: server)
            #expect(try await http(masters.ports[0], "GET", "/dir/assign").status == 200)
        }
    }

    @Test(arguments: [false, true])
    func aSubmittedFileIsStreamedThroughAFollower(_ isChunked: Bool) async throws {
        let size = 24 << 20
        let received = Mutex(0)
        try await withVolumeHTTP { request, exchange in
            exchange.readBody(limit: 1 << 30) { result in
                received.withLock { $0 = (try? result.get().readableBytes) ?? -1 }
                let response = ByteBuffer(string: #"{"name":"n","size":1}"#)
                exchange.respond(201, body: .bytes(response))
            }
        } _: { port in
            try await withMasters { masters in
                let server = FakeServer("127.0.0.1:\(port)")
                try await masters.cores[0].report(server.report, from: server)
                let text = String(repeating: "x", count: size)
                let chunks = isChunked ? "\(String(size, radix: 16))\r\n\(text)\r\n0\r\n\r\n" : nil
                let headers =
                    [("Content-Type", "text/plain")]
                    + (isChunked ? [("Transfer-Encoding", "chunked")] : [])
                let response = try await http(
                    masters.ports[1], "POST", "/submit", headers: headers,
                    body: isChunked ? nil : text, chunks: chunks)
                #expect(response.status == 201 && response.body.contains(#""fileName":"n""#))
                #expect(received.withLock { $0 } == size)
            }
        }
    }

    @Test func aRequestThatWasPassedOnIsNotPassedOnAgain() async throws {
        try await withMasters { masters in
            let response = try await http(
                masters.ports[1], "GET", "/dir/assign",
                headers: [("X-Weed-Forwarded", "0000000000000001")])
            #expect(response.status == 503 && response.headers["retry-after"] == "1")
            #expect(response.headers["x-weed-not-leader"] == "1")
            #expect(response.body.contains("the leader is 127.0.0.1:\(masters.ports[0])"))
        }
    }

    @Test func withoutALeaderTheResponseIs503AndWhyAtOnce() async throws {
        try await withMasters { masters in
            masters.cluster.elect(nil)
            for path in ["/dir/assign", "/dir/lookup?volumeId=3", "/vol/grow?count=1", "/3,01"] {
                let began = ContinuousClock.now
                let response = try await http(masters.ports[1], "GET", path)
                #expect(response.status == 503 && response.headers["retry-after"] == "1", "\(path)")
                #expect(response.body.contains(#"{"error":"no leader"#))
                #expect(ContinuousClock.now - began < .seconds(15))
            }
            #expect(try await http(masters.ports[1], "GET", "/readyz").status == 503)
            #expect(try await http(masters.ports[1], "GET", "/cluster/healthz").status == 503)
            #expect(try await http(masters.ports[1], "GET", "/healthz").status == 200)
            let page = try await http(masters.ports[1], "GET", "/")
            #expect(page.status == 200 && page.body.contains("<li>no leader"))
        }
    }

    /// On a slow disk a successor takes longer to be elected than requests wait when a leader is lost.
    @Test func requestsWaitLongerForTheSuccessorOfALeaderThatGaveUp() async throws {
        try await withMasters { masters in
            let follower = masters.cores[1]
            func given() -> Bool { follower.masters.view.handoverAt != nil }
            masters.cluster.elect(nil)
            await settled { follower.leader == nil }
            #expect(!given())
            #expect(follower.masters.timeLeftForLeader(since: .now) <= MasterGroup.leaderTimeout)
            let before = ContinuousClock.now
            masters.cluster.elect(nil, isHandover: true)
            await settled { given() }
            let left = follower.masters.timeLeftForLeader(since: before - .seconds(1))
            #expect(left > .zero || ContinuousClock.now - before > MasterGroup.leaderTimeout)
            #expect(left <= MasterGroup.handoverTimeout)
            await settled { follower.masters.timeLeftForLeader(since: before) <= .zero }
        }
    }

    /// Its body cannot be sent to a leader a second time.
    @Test func aFormWaitsAtTheSuccessorUntilThatServes() async throws {
        try await withMasters { masters in
            let successor = masters.cores[1]
            var response: Response?
            // a machine that stands still for a second has no handover any more
            for _ in 0..<10 where (response?.status ?? 503) == 503 {
                masters.cluster.elect(1)
                await settled { masters.cores[0].isLeading }
                masters.cluster.elect(2, serves: false, isHandover: true)
                await settled { successor.masters.isElected }
                let idle = successor.masters.raftStatusChanged.count
                async let asked = http(
                    masters.ports[0], "POST", "/dir/assign",
                    headers: [("Content-Type", "application/x-www-form-urlencoded")],
                    body: "count=3")
                for _ in 0..<100 where successor.masters.raftStatusChanged.count <= idle {
                    try await Task.sleep(for: .milliseconds(2))
                }
                masters.cluster.serve()
                response = try await asked
            }
            #expect(response?.status == 406, "it has no volume servers, and says so")
        }
    }

    @Test func aFormIsReadWholeWhereverItGoes() async throws {
        try await withMasters { masters in
            let server = FakeServer("127.0.0.1:8080")
            try await masters.cores[0].report(server.report, from: server)
            for port in masters.ports {
                let response = try await http(
                    port, "POST", "/dir/assign?count=2&collection=a%20b",
                    headers: [("Content-Type", "application/x-www-form-urlencoded")],
                    body: "count=3&x=\r\nGET / #\u{e9}")
                #expect(response.status == 200 && response.body.hasSuffix(#""count":3}"#))
            }
            #expect(server.report.volumes.allSatisfy { $0.collection == "a b" })
        }
    }

    @Test func aRequestWaitsForALeaderThatIsJustBeingElected() async throws {
        try await withMasters { masters in
            let server = FakeServer("127.0.0.1:8080")
            masters.cluster.elect(nil, isHandover: true)
            async let response = http(masters.ports[1], "GET", "/dir/status")
            try await Task.sleep(for: .milliseconds(20))
            masters.cluster.elect(1)
            try await masters.cores[0].report(server.report, from: server)
            #expect(try await response.status == 200)
        }
    }
}
