import Bytes
import HTTPServer
import Sockets
import Testing

/// One request of a run, and what its answer has to say.
private struct Step {
    enum Reading: Int, CaseIterable { case none, collect, room, stream, pausing }
    enum Responding: Int, CaseIterable { case small, late, record, large, stream }

    let number: Int
    let reading: Reading
    let responding: Responding
    let isChunked: Bool
    let body: [UInt8]

    init(_ number: Int, using random: inout Seeded) {
        self.number = number
        reading = Reading.allCases.randomElement(using: &random) ?? .none
        responding = Responding.allCases.randomElement(using: &random) ?? .small
        isChunked = Bool.random(using: &random)
        let sizes = [0, 1, 10, 900, 5_000, 70_000, 200_000]
        body = patterned(sizes.randomElement(using: &random) ?? 0)
    }

    var path: String { "/\(number)/\(reading.rawValue)/\(responding.rawValue)" }

    /// The request as it is sent.
    var request: [UInt8] {
        let framing = isChunked ? "Transfer-Encoding: chunked" : "Content-Length: \(body.count)"
        var bytes = Array("POST \(path) HTTP/1.1\r\nHost: h\r\n\(framing)\r\n\r\n".utf8)
        guard isChunked else { return bytes + body }
        var rest = body[...]
        while !rest.isEmpty {
            let chunk = rest.prefix(30_000)
            rest = rest.dropFirst(chunk.count)
            bytes += Array("\(String(chunk.count, radix: 16))\r\n".utf8) + chunk + [13, 10]
        }
        return bytes + Array("0\r\n\r\n".utf8)
    }

    /// The body of the answer to a request with this path, of which so much was read.
    static func responseBody(_ path: String, _ responding: Responding, read: [UInt8]) -> [UInt8] {
        let text = Array("\(path) \(read.count) \(read.last ?? 0) ".utf8)
        return switch responding {
        case .small, .late: text
        case .record, .stream: text + patterned(6_000)
        case .large: text + patterned(150_000)
        }
    }

    var response: [UInt8] {
        Step.responseBody(path, responding, read: reading == .none ? [] : body)
    }
}

/// Reads and answers as a path says.
private struct Stepper: Sendable {
    func handle(_ request: HTTPRequest, _ exchange: Exchange) {
        let parts = request.path.split(separator: "/").compactMap { Int($0) }
        guard parts.count == 3, let reading = Step.Reading(rawValue: parts[1]),
            let responding = Step.Responding(rawValue: parts[2])
        else { return exchange.respond(400, body: .empty) }
        let finish = { (read: [UInt8]) in
            respond(exchange, responding, Step.responseBody(request.path, responding, read: read))
        }
        let collected = { (result: consuming Result<ByteBuffer, BodyError>) in
            if case .success(let body) = result { finish(Self.bytes(body)) }
        }
        switch reading {
        case .none: finish([])
        case .collect: exchange.readBody(limit: 1 << 30, collected)
        case .room: exchange.readBody(limit: 1 << 30, headroom: 7, tailroom: 9, collected)
        case .stream, .pausing:
            let sink = Gathering(exchange, pauses: reading == .pausing, then: finish)
            exchange.readBody(limit: 1 << 30, into: sink)
        }
    }

    static func bytes(_ buffer: ByteBuffer) -> [UInt8] {
        buffer.getBytes(at: buffer.readerIndex, length: buffer.readableBytes) ?? []
    }

    private func respond(_ exchange: Exchange, _ how: Step.Responding, _ body: [UInt8]) {
        let bytes = ByteBuffer(bytes: body)
        switch how {
        case .small, .large: exchange.respond(200, body: .bytes(bytes))
        case .late:
            exchange.loop.after(.milliseconds(3)) { exchange.respond(200, body: .bytes(bytes)) }
        case .record:
            var record = exchange.takeRecordBuffer(capacity: 10)
            let start = record.writerIndex
            record.writeImmutableBuffer(bytes)
            exchange.respond(200, record: record, body: start..<start + body.count) { _, _ in }
        case .stream:
            let source = PartSource(bytes, exchange.loop)
            exchange.respond(200, body: .stream(length: UInt64(body.count), source: source))
        }
    }
}

/// Gathers a body, with pauses if told to.
private final class Gathering: BodySink {
    private let exchange: Exchange
    private let pauses: Bool
    private let then: ([UInt8]) -> Void
    private var all: [UInt8] = []

    init(_ exchange: Exchange, pauses: Bool, then: @escaping ([UInt8]) -> Void) {
        self.exchange = exchange
        self.pauses = pauses
        self.then = then
    }

    func receive(_ piece: ByteBuffer) {
        all += Stepper.bytes(piece)
        guard pauses else { return }
        exchange.pauseReading()
        exchange.loop.after(.milliseconds(1)) { [exchange] in exchange.resumeReading() }
    }

    func end() { then(all) }
    func failed(_ error: BodyError) {}
}

/// Gives bytes in pieces, every other one late.
private final class PartSource: BodySource {
    private var rest: ByteBuffer
    private let loop: Loop
    private var isLate = false

    init(_ bytes: ByteBuffer, _ loop: Loop) {
        rest = bytes
        self.loop = loop
    }

    func next(_ then: @escaping (Result<ByteBuffer?, any Error>) -> Void) {
        let piece = rest.readSlice(length: min(2_500, rest.readableBytes))
        let result = piece.flatMap { $0.readableBytes > 0 ? $0 : nil }
        isLate.toggle()
        guard isLate else { return then(.success(result)) }
        loop.after(.milliseconds(1)) { then(.success(result)) }
    }

    func finished() {}
}

/// Requests that arrive in any pieces, to a client that takes the answers in any pieces.
@Suite(OwnThread()) struct TimingTests {
    /// Splits bytes as a network may, with calls in between that find nothing.
    private static func arrivals(
        _ bytes: [UInt8], using random: inout Seeded
    ) -> [ScriptedSocket.Arrival] {
        var arrivals: [ScriptedSocket.Arrival] = []
        var rest = bytes[...]
        let largest = [3, 100, 3_000, 100_000].randomElement(using: &random) ?? 1
        while !rest.isEmpty {
            // bodies would take ages byte by byte
            let most = arrivals.count < 3_000 ? largest : 100_000
            let piece = rest.prefix(Int.random(in: 1...most, using: &random))
            rest = rest.dropFirst(piece.count)
            arrivals.append(.bytes(Array(piece)))
            switch Int.random(in: 0..<30, using: &random) {
            case 0: arrivals.append(.nothing)
            case 1: arrivals.append(.interruption)
            default: break
            }
        }
        return arrivals
    }

    /// The bodies of answers that follow each other; `nil` for anything else.
    private static func bodies(_ sent: [UInt8]) -> [[UInt8]]? {
        var bodies: [[UInt8]] = []
        var index = 0
        while index < sent.count {
            var line: [UInt8] = []
            var length: Int?
            repeat {
                guard let end = sent[index...].firstIndex(of: 0x0a) else { return nil }
                line = Array(sent[index..<end])
                index = end + 1
                let text = String(decoding: line, as: UTF8.self)
                if text.hasPrefix("HTTP/"), !text.hasPrefix("HTTP/1.1 200") { return nil }
                if text.hasPrefix("Content-Length: ") {
                    length = Int(text.dropFirst(16).dropLast())
                }
            } while line.count > 1
            guard let length, index + length <= sent.count else { return nil }
            bodies.append(Array(sent[index..<index + length]))
            index += length
        }
        return bodies
    }

    @Test func everyRequestIsAnsweredWhateverTheTiming() throws {
        let first = newSeed("timing")
        for seed in first..<first &+ 150 {
            var random = Seeded(seed: seed)
            let steps = (0..<Int.random(in: 1...12, using: &random)).map {
                Step($0, using: &random)
            }
            let line = try Line(handler: Stepper().handle)
            line.socket.room = (0..<Int.random(in: 0...300, using: &random)).map { _ in
                [0, 1, 50, 4_000, 90_000].randomElement(using: &random) ?? 0
            }
            line.socket.arrivals = Self.arrivals(steps.flatMap(\.request), using: &random)
            let isHalfClosed = Bool.random(using: &random)
            if isHalfClosed { line.socket.arrivals.append(.end) }
            var quiet = 0
            while quiet < 20 {
                quiet = line.loop.turn() ? 0 : quiet + 1
                line.loop.advance(by: .milliseconds(1))
            }
            let bodies = Self.bodies(line.socket.takeSent())
            try #require(bodies?.count == steps.count, "seed \(seed)")
            let isRight = bodies == steps.map(\.response)
            try #require(isRight, "seed \(seed)")
            try #require(line.isOpen != isHalfClosed, "seed \(seed)")
        }
    }
}
