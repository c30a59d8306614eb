import Bytes
import HTTPServer
import Log
import Sockets
import Locks
import Testing

@testable import ClusterCommands
@testable import Program

/// Commands that move volumes, and what they make of all that a master may answer.
@Suite("Command line: drain and move")
struct DrainTests {
    /// A master that gives prepared answers, the last one of a request again and again.
    private final class Master: RequestHandler {
        private let responses: Mutex<[String: [(status: Int, body: String)]]>
        private let log = Mutex<[String]>([])

        init(_ responses: [String: [(status: Int, body: String)]]) {
            self.responses = Mutex(responses)
        }

        var asked: [String] { log.withLock { $0 } }

        func handle(_ request: HTTPRequest, _ exchange: Exchange) {
            let line = "\(request.method) \(request.path)"
            log.withLock { $0.append("\(line)?\(request.rawQuery)") }
            let response = responses.withLock { responses in
                guard let list = responses[line], let first = list.first else {
                    return (status: 404, body: "no such path")
                }
                if list.count > 1 { responses[line]?.removeFirst() }
                return first
            }
            exchange.respond(
                HTTPStatus(response.status), body: .bytes(ByteBuffer(string: response.body)))
        }
    }

    private func run(
        _ line: String, _ responses: [String: [(status: Int, body: String)]]
    ) async throws -> (code: Int32, output: String, errors: String, asked: [String]) {
        let master = Master(responses)
        let server = try await HTTPServer.start(
            host: "127.0.0.1", port: 0, loops: .shared, logger: .silent, handler: master)
        let child = try Child(
            line.split(separator: " ").map(String.init) + ["-master=127.0.0.1:\(server.port)"])
        let code = child.wait()
        await server.shutdown(grace: .zero)
        return (code, child.output, child.errors, master.asked)
    }

    private func drain(_ state: String, left: Int, _ more: String = "") -> String {
        #"{"node":"127.0.0.1:8080","directory":"/data 2","state":"\#(state)","#
            + #""safeToRemove":\#(state == "done"),"volumes":3,"volumesLeft":\#(left),"#
            + #""bytes":3000,"bytesLeft":\#(left * 1000),"since":1,"bytesPerSecond":10\#(more)}"#
    }

    @Test("a drain is followed until everything is gone")
    func drained() async throws {
        let result = try await run(
            "drain 127.0.0.1:8080:/data",
            [
                "POST /vol/drain": [(202, #"{"drain":\#(drain("running", left: 3))}"#)],
                "GET /vol/drains": [
                    (200, #"{"drains":[\#(drain("running", left: 1, #","secondsLeft":8"#))]}"#),
                    (200, #"{"drains":[\#(drain("stuck", left: 1))]}"#),
                    (200, #"{"drains":[\#(drain("done", left: 0))]}"#),
                ],
            ].mapValues { $0.map { ($0.0, $0.1.replacing("/data 2", with: "/data")) } })
        #expect(result.code == 0, "\(result)")
        #expect(result.output == "127.0.0.1:8080:/data is empty: safe to remove\n")
        #expect(result.asked.first == "POST /vol/drain?node=127.0.0.1%3A8080&directory=%2Fdata")
        #expect(result.asked.count == 4)
    }

    @Test("what cannot go anywhere is a failure, with the reasons")
    func stuck() async throws {
        let more = #","stuck":[{"volume":7,"error":"no server has room"}],"error":"nothing fits""#
        let responses = [
            "POST /vol/drain": [(202, #"{"drain":\#(drain("stuck", left: 1, more))}"#)],
            "GET /vol/drains": [(200, #"{"drains":[\#(drain("stuck", left: 1, more))]}"#)],
        ]
        let result = try await run("drain -patience=0 127.0.0.1:8080", responses)
        #expect(result.code == 1)
        #expect(
            result.errors == """
                weed: 127.0.0.1:8080:/data 2 is not safe to remove: nothing fits
                  volume 7: no server has room
                The drain resumes automatically once the cause is fixed; rerun this command to watch progress

                """)
        let listed = try await run("drain", responses)
        #expect(listed.code == 0)
        #expect(
            listed.output == """
                SERVER                  STATE  PROGRESS
                127.0.0.1:8080:/data 2  stuck  2 of 3 volumes moved, 1.0 kB remaining

                """)
        let json = try await run("drain -o json -patience=0 127.0.0.1:8080", responses)
        #expect(json.code == 1)
        #expect(json.output.contains("\"safeToRemove\": false"))
        #expect(json.output.contains("\"volume\": 7"))
    }

    @Test("a master that moves nothing, and one that refuses")
    func refused() async throws {
        let old = try await run("drain 127.0.0.1:8080", [:])
        #expect(old.code == 1)
        #expect(old.errors.contains("does not support moves: it runs another version"))
        let refused = try await run(
            "drain 127.0.0.1:8080", ["POST /vol/drain": [(406, #"{"error":"no such server"}"#)]])
        #expect(refused.code == 1)
        #expect(refused.errors.hasSuffix(": no such server\n"))
    }

    private func move(_ id: Int, _ state: String, _ more: String = "") -> String {
        #"{"id":\#(id),"volume":\#(id + 2),"collection":"","source":"a:1","target":"b:2","#
            + #""reason":"asked","state":"\#(state)","bytes":100,"copied":50,"asked":1\#(more)}"#
    }

    @Test("moves are followed until each is over")
    func moved() async throws {
        let result = try await run(
            "volume move -from=a:1 -to=b:2 3 4",
            [
                "POST /vol/move": [
                    (202, #"{"move":\#(move(1, "waiting"))}"#),
                    (202, #"{"move":\#(move(2, "copying"))}"#),
                ],
                "GET /vol/moves": [
                    (200, #"{"moves":[\#(move(1, "copying"))]}"#),
                    (200, #"{"moves":[\#(move(2, "failed", #","error":"disk full""#))]}"#),
                    (200, #"{"moves":[\#(move(1, "done"))]}"#),
                ],
            ])
        #expect(result.code == 1)
        #expect(result.output == "volume 3: moved from a:1 to b:2\n")
        #expect(
            result.errors == """
                weed: volume 4: not moved from a:1: disk full
                weed: 1 of 2 failed

                """)
        #expect(result.asked.first == "POST /vol/move?volumeId=3&source=a%3A1&target=b%3A2")
    }

    @Test("a move that cannot begin is given up")
    func waits() async throws {
        let waiting = move(1, "waiting", #","error":"shell holds the admin lock""#)
        let result = try await run(
            "volume move -patience=0 3",
            [
                "POST /vol/move": [(202, #"{"move":\#(waiting)}"#)],
                "GET /vol/moves": [(200, #"{"moves":[\#(waiting)]}"#)],
                "POST /vol/move/stop": [(200, #"{"move":\#(move(1, "stopped"))}"#)],
            ])
        #expect(result.code == 1)
        #expect(
            result.errors.hasPrefix(
                "weed: volume 3: not moved: shell holds the admin lock\n"))
        #expect(result.asked.last == "POST /vol/move/stop?id=1")
    }

    @Test("how evenly servers are filled")
    func balance() async throws {
        let response =
            #"{"balance":{"state":"idle","spread":0.314,"servers":[{"node":"a:1","diskType":"","#
            + #""bytes":2000,"wanted":1500}]}}"#
        let shown = try await run("volume balance", ["GET /vol/balance": [(200, response)]])
        #expect(
            shown.output == """
                VOLUME SERVER  DISK TYPE    USED  TARGET
                a:1            hdd        2.0 kB  1.5 kB

                largest difference 31 %, no moves in progress

                """, "\(shown)")
        let begun = try await run(
            "volume balance -now -o json", ["POST /vol/balance": [(202, response)]])
        #expect(begun.code == 0)
        #expect(begun.output.contains("\"spread\": 0.314"))
    }

    @Test("places as people write them")
    func places() {
        #expect(DrainPlace("h:1") == DrainPlace("http://h:1/"))
        #expect(DrainPlace("h:1:/a:b")?.directory == "/a:b")
        #expect(DrainPlace("[::1]:80:./d")?.node == "[::1]:80")
        #expect(DrainPlace("/data") == nil)
        #expect(DrainPlace("h") == nil)
        #expect(DrainPlace("h:1:") == nil)
    }
}
