import Locks
import Testing

@testable import Log

@Suite("Lines for operators")
struct LoggerTests {
    /// Lines that a logger wrote, without their time.
    private final class Lines: Sendable {
        private let lines = Mutex<[String]>([])

        func add(_ line: String) {
            lines.withLock {
                $0.append(line.split(separator: " ").dropFirst(2).joined(separator: " "))
            }
        }
        var all: [String] { lines.withLock { $0 } }
    }

    @Test("Repeated lines are counted instead of written")
    func repeats() {
        let lines = Lines()
        let logger = Logger(sink: lines.add).countingRepeats()
        for _ in 0..<1000 {
            for peer in ["a", "b"] { logger.error("failed", metadata: ["peer": peer]) }
        }
        logger.error("other")
        #expect(lines.all == ["ERROR failed peer=a", "ERROR failed peer=b", "ERROR other"])
        logger.flushRepeats()
        logger.error("other")
        #expect(
            lines.all.dropFirst(3) == [
                "ERROR failed peer=a repeated=999", "ERROR failed peer=b repeated=999",
                "ERROR other",
            ])

        let filter = RepeatFilter()
        let now = ContinuousClock.now
        let line = RepeatFilter.Line(level: .error, message: "failed", metadata: [:])
        let admitted = [0, 1, 59, 60, 61].map { filter.admit(line, now: now + .seconds($0)) }
        #expect(admitted == [0, nil, nil, 2, nil])
    }

    @Test("Line ends are escaped, blanks quoted, keys sorted")
    func logLines() {
        #expect(
            Logger.line(at: "12:00", .error, "two\nlines", ["volume": "7", "why": "disk full"])
                == "12:00 ERROR two\\nlines volume=7 why=\"disk full\"")
        #expect(
            Logger.line(at: "12:00", .notice, "a", ["b": "2", "a": "1"]) == "12:00 info  a a=1 b=2")
        #expect(Logger.line(at: "12:00", .critical, "a", [:]) == "12:00 ERROR a")
        #expect(Logger.line(at: "12:00", .warning, "a", ["x": "c\nd"]) == "12:00 warn  a x=c\\nd")
    }

    @Test("Text of users stays text")
    func hostile() {
        let text = "a\u{1b}[2J\r\nb\" x=\\\u{9b}\u{2028}ä"
        #expect(
            Logger.line(at: "t", .info, text, ["k": "1\" y=2"])
                == #"t info  a\u001b[2J\r\nb" x=\\u009b\u2028ä k="1\" y=2""#)
        let object = Logger.object(at: "t", .warning, text, ["k\"": "1\n", "b": "ä"])
        #expect(
            object
                == #"{"ts":"t","level":"WARNING","msg":"a\u001b[2J\r\nb\" x=\\\u009b\u2028ä","b":"ä","k\"":"1\n"}"#
        )
    }

    @Test("The time is local, to the millisecond, or universal")
    func time() {
        #expect(
            Logger.universalTime()
                .wholeMatch(of: /20\d\d-\d\d-\d\dT\d\d:\d\d:\d\d\.\d\d\dZ/) != nil)
        let now = Logger.localTime()
        #expect(now.wholeMatch(of: /20\d\d-\d\d-\d\d \d\d:\d\d:\d\d\.\d\d\d/) != nil)
        #expect(Logger.localTime(secondsAgo: 200_000) < now)
    }

    @Test("Who listens hears each line that is written, taken apart")
    func listeners() {
        let events = Mutex<[Logger.Event]>([])
        let logger = Logger(level: .info) { _ in }.heard { event in
            events.withLock { $0.append(event) }
        }
        logger.debug("no")
        logger.warning("yes", metadata: ["a": "b c"])
        let heard = events.withLock { $0 }
        #expect(heard.map(\.text) == ["yes a=\"b c\""] && heard.map(\.level) == [.warning])
    }

    @Test("What is below the level is not even made")
    func levels() {
        let lines = Lines()
        var made = 0
        func text(_ text: String) -> String {
            made += 1
            return text
        }
        var logger = Logger(level: .info) { lines.add($0) }
        logger.debug(text("no"), metadata: ["key": text("no")])
        #expect(made == 0)
        logger.info(text("yes"), metadata: ["key": text("yes")])
        #expect(made == 2)
        logger.logLevel = .error
        logger.warning(text("no"))
        logger.error(text("loud"))
        #expect(made == 3)
        #expect(lines.all == ["info yes key=yes", "ERROR loud"])
    }

    @Test("Verbosity switches levels on, one after the other")
    func verbosity() {
        #expect(Logger(label: "test").logLevel == .info)
        #expect(Logger(label: "test", verbosity: 1).logLevel == .debug)
        #expect(Logger(label: "test", verbosity: 4).logLevel == .trace)
    }

    @Test("A logger says its own metadata in each line, a copy may differ")
    func metadata() {
        let lines = Lines()
        var logger = Logger { lines.add($0) }
        logger[metadataKey: "port"] = "80"
        var copy = logger
        copy[metadataKey: "port"] = "81"
        logger.info("a", metadata: ["more": "1"])
        copy.info("b")
        logger.info("c", metadata: ["port": "82"])
        #expect(lines.all == ["info a more=1 port=80", "info b port=81", "info c port=82"])
    }
}
