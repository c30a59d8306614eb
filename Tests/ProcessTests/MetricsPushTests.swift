import Bytes
import Foundation
import HTTPServer
import Log
import Sockets
import Locks
import Testing

extension BlackBox {
    /// Both servers of a process send what they are asked on `-metricsPort` to a gateway.
    @Suite struct MetricsPushTests {
        /// Takes what servers send, as a push gateway does.
        private final class Gateway: RequestHandler {
            private let state = Mutex<[String: String]>([:])
            private let loops: Loops
            private let server = Mutex<HTTPServer?>(nil)

            init(_ loops: Loops) { self.loops = loops }

            /// The last text of each path.
            var texts: [String: String] { state.withLock { $0 } }

            func start(port: Int = 0) async throws -> Int {
                state.withLock { $0 = [:] }
                let server = try await HTTPServer.start(
                    host: "127.0.0.1", port: port, loops: loops, logger: .silent, handler: self)
                self.server.withLock { $0 = server }
                return server.port
            }

            func stop() async { await server.withLock { $0 }?.shutdown(grace: .zero) }

            func handle(_ request: HTTPRequest, _ exchange: Exchange) {
                let path = "\(request.method) \(request.path)"
                exchange.readBody(limit: 1 << 20) { [self] result in
                    let text = (try? result.get()).map { String(buffer: $0) } ?? "no body"
                    state.withLock { $0[path] = text }
                    exchange.respond(200, body: .empty)
                }
            }
        }

        private func wait(_ server: Child, _ what: String, _ isTrue: () -> Bool) throws {
            try server.waitUntil(what) { _ in isTrue() }
        }

        @Test("a gateway gets the metrics of both; one that is away is one line of the log")
        func push() async throws {
            let directory = FileManager.default.temporaryDirectory
                .appending(path: "weed-push-\(UInt64.random(in: 0 ... .max))")
            try FileManager.default.createDirectory(
                at: directory, withIntermediateDirectories: true)
            defer { try? FileManager.default.removeItem(at: directory) }
            let loops = Loops(count: 1)
            let gateway = Gateway(loops)
            let port = try await gateway.start()
            let server = try Child(
                Child.serverArguments(directory) + [
                    "-master.metrics.address=http://127.0.0.1:\(port)/gw",
                    "-master.metrics.intervalSeconds=1", "-log_json",
                ])
            try wait(server, "both parts sent metrics") { gateway.texts.count == 2 }
            let texts = gateway.texts.sorted { $0.key < $1.key }
            #expect(texts[0].key.hasPrefix("PUT /gw/metrics/job/master/instance/127.0.0.1%3A"))
            #expect(
                texts[1].key.hasPrefix("PUT /gw/metrics/job/volumeServer/instance/127.0.0.1%3A"))
            #expect(texts[0].value.contains("\nSeaweedFS_master_is_leader "))
            #expect(!texts[0].value.contains("volumeServer"))
            #expect(texts[1].value.contains("\nSeaweedFS_volumeServer_max_volumes "))
            // answers are counted from then on, without -metricsPort
            let url = texts[1].key.replacing("%3A", with: ":").split(separator: "/").last ?? ""
            _ = try Child.curl(["http://\(url)/status"])
            try wait(server, "an answer is counted") {
                gateway.texts.values.contains {
                    $0.contains("request_total{type=\"GET\",code=\"200\"}")
                }
            }
            await gateway.stop()
            try wait(server, "both complain") {
                server.errors.components(separatedBy: "cannot push metrics").count == 3
            }
            _ = try await gateway.start(port: port)
            try wait(server, "both go on") {
                server.errors.components(separatedBy: "accepts metrics again").count == 3
            }
            #expect(server.errors.components(separatedBy: "cannot push metrics").count == 3)
            server.signal(SIGTERM)
            #expect(server.wait() == 0)
            // every line is an object with the same first keys
            for line in server.errors.split(separator: "\n") {
                let object = try JSONSerialization.jsonObject(with: Data(line.utf8))
                let fields = try #require(object as? [String: String])
                #expect(fields["ts"] != nil && fields["level"] != nil && fields["msg"] != nil)
            }
            await gateway.stop()
            await loops.shutdown()
        }
    }
}
