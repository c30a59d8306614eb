import Bytes
import ReplicaControl
import TestSupport
import Testing

@testable import Volume

/// Sends random requests twice: as they are, and with an unknown parameter, which selects the
/// general path.
@Suite("Fast paths match the general paths", .timeLimit(.minutes(2)))
struct FastPathDifferentialTests {
    private struct Upload {
        var method: String
        /// The text after the file id in the path.
        var suffix: String
        var headers: [(String, String)] = []
        var body: [UInt8]

        init(_ noise: inout ReadNoise) {
            method = noise.pick(["POST", "PUT"])
            suffix = noise.pick(["", "", ".png", ".txt", ".a\\b", ".%41", ".<é>", "." + long])
            let size = noise.pick([0, 1, 700, 700, 9000, 65_536, 65_537])
            body =
                noise.pick([true, false]) ? noise.bytes(size) : .init(repeating: 97, count: size)
            let type = noise.pick([
                "image/png", "image/png", "application/octet-stream", "TEXT/plain; a=b", "",
                "x/\"y\"", "a/" + long,
            ])
            if noise.pick([true, false]) { headers.append(("Origin", "null")) }
            guard noise.pick([true, true, false]) else {
                headers.append(("Content-Type", type))
                return
            }
            headers.append(("Content-Type", "Multipart/form-data; boundary=\"cut\""))
            let name = noise.text(of: namePieces, upTo: 3)
            let head =
                noise.pick(["", "", "preamble\r\n", "--cut\r\n\r\nfield\r\n"])
                + "--cut\r\nContent-Disposition: form-data; filename=\"\(name)\"\r\n"
                + "Content-Type: \(type)\r\n"
                + noise.pick(["", "", "", "Content-Encoding: br\r\n", "Content-MD5: AAAA\r\n"])
            let tail = noise.pick(["\r\n--cut--\r\n", "\r\n--cut--", "\r\n--cut\r\n", "\r\n--cu"])
            body = Array("\(head)\r\n".utf8) + body + Array(tail.utf8)
        }
    }

    @Test("uploads and reads", arguments: [1, 2])
    func requests(replicas: Int) async throws {
        var seed = Seed("fast paths with \(replicas) replicas")
        var noise = ReadNoise(seed: seed.next())
        try await CopiesFixture.withCatalog(replicas, replication: UInt8(replicas - 1)) { cluster in
            if replicas > 1 { try await cluster.activate([0, 1], 1) }
            var accepted = 0
            for key in 100..<180 {
                let id = "3,\(key)637037d6"
                let upload = Upload(&noise)
                var outcomes: [[String]] = []
                for query in ["", "?general"] {
                    let write = try await cluster[0].send(
                        upload.method, "/\(id)\(upload.suffix)\(query)", upload.headers,
                        body: upload.body)
                    let read = try await cluster[0].send("GET", "/\(id)\(query)")
                    var outcome =
                        lines(write) + [write.text] + lines(read) + ["\(read.body.hashValue)"]
                    for index in 0..<replicas {
                        guard let file = try cluster.stored(index, id) else { continue }
                        outcome += [
                            "\([file.name, file.mime, file.pairs]) \(file.ttl) \(file.recordSize)",
                            "\(file.isCompressed) \(file.isChunkManifest) \(file.data.hashValue)",
                        ]
                    }
                    outcomes.append(outcome)
                    if write.status == 201 { accepted += 1 }
                    _ = try await cluster[0].send("DELETE", "/\(id)")
                }
                #expect(outcomes[0] == outcomes[1], "\(id) \(upload.headers)")
            }
            #expect(accepted > 40)
            #expect(cluster[0].service.budget.used == 0)
        }
    }

    @Test("the JSON of a response")
    func json() {
        var seed = Seed("upload responses")
        var noise = ReadNoise(seed: seed.next())
        let pieces = (0..<128).map { String(UnicodeScalar(UInt8($0))) } + ["é", "\u{2028}"]
        var compared = 0
        for _ in 0..<3000 {
            let response = UploadResponse(
                name: noise.text(of: pieces, upTo: 3), mime: noise.text(of: pieces, upTo: 2),
                size: noise.pick([0, 1, 1024, .max]),
                checksum: UInt32(truncatingIfNeeded: noise.next()))
            var plain = ByteBuffer()
            let isWritten = EntityTag(response.checksum).withSpan {
                response.writePlainJSON(tag: $0, into: &plain)
            }
            #expect(String(buffer: plain) == (isWritten ? response.json(pretty: false).text : ""))
            if isWritten { compared += 1 }
        }
        #expect(compared > 500)
    }

    /// Returns the status and the headers that do not depend on the time.
    private func lines(_ response: TestResponse) -> [String] {
        let varying = ["Date", "Last-Modified", "X-Amz-Request-Id"]
        return ["\(response.status)"]
            + response.headers.map {
                varying.contains($0.name) ? $0.name : "\($0.name): \($0.value)"
            }
    }
}

private let long = String(repeating: "n", count: 254)
private let namePieces = ["a", ".png", ".txt", "/", "\\", "\\\"", "é", "<", " ", "\u{2028}", long]

extension ReadNoise {
    fileprivate mutating func pick<Value>(_ values: [Value]) -> Value {
        values[Int.random(in: values.indices, using: &self)]
    }
}
