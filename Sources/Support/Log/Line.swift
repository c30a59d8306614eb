import Glibc
import Model
import Platform

extension Logger {
    /// Formats a log line as text.
    static func line(
        at time: String, _ level: Level, _ message: String, _ metadata: Metadata
    ) -> String {
        "\(time) \(mark(level)) \(text(message, metadata))"
    }

    /// Formats the message followed by its `key=value` pairs.
    static func text(_ message: String, _ metadata: Metadata) -> String {
        var line = escaped(message)
        for (key, value) in metadata.sorted(by: { $0.key < $1.key }) {
            line +=
                value.contains(" ")
                ? " \(key)=\"\(escaped(value, inQuotes: true))\"" : " \(key)=\(escaped(value))"
        }
        return line
    }

    /// Formats a log line as a JSON object whose leading keys match those of SeaweedFS.
    static func object(
        at time: String, _ level: Level, _ message: String, _ metadata: Metadata
    ) -> String {
        func quoted(_ text: String) -> String { "\"\(escaped(text, inQuotes: true))\"" }
        var line = "{\"ts\":\(quoted(time)),\"level\":\"\(name(level))\",\"msg\":\(quoted(message))"
        for (key, value) in metadata.sorted(by: { $0.key < $1.key }) {
            line += ",\(quoted(key)):\(quoted(value))"
        }
        return line + "}"
    }

    /// Escapes line breaks and control characters, so that text cannot split a line or control a
    /// terminal.
    private static func escaped(_ text: String, inQuotes: Bool = false) -> String {
        func isPlain(_ letter: Unicode.Scalar) -> Bool {
            switch letter.value {
            case 0..<0x20, 0x7f..<0xa0, 0x2028, 0x2029: false
            // These are the quotation mark and the backslash.
            case 0x22, 0x5c: !inQuotes
            default: true
            }
        }
        guard !text.unicodeScalars.allSatisfy(isPlain) else { return text }
        var escaped = ""
        for letter in text.unicodeScalars {
            switch letter {
            case _ where isPlain(letter): escaped.unicodeScalars.append(letter)
            case "\n": escaped += "\\n"
            case "\r": escaped += "\\r"
            case "\t": escaped += "\\t"
            case "\"", "\\": escaped += "\\\(letter)"
            default:
                let digits = String(letter.value, radix: 16)
                escaped += "\\u" + String(repeating: "0", count: 4 - digits.count) + digits
            }
        }
        return escaped
    }

    /// Returns a level's name in the JSON format.
    private static func name(_ level: Level) -> String {
        switch level {
        case .trace, .debug: "DEBUG"
        case .info, .notice: "INFO"
        case .warning: "WARNING"
        case .error: "ERROR"
        case .critical: "FATAL"
        }
    }

    /// Returns a level's label in the text format; all labels have five characters.
    private static func mark(_ level: Level) -> String {
        switch level {
        case .trace: "trace"
        case .debug: "debug"
        case .info, .notice: "info "
        case .warning: "warn "
        case .error, .critical: "ERROR"
        }
    }

    /// Formats the local time of `secondsAgo` seconds ago, with milliseconds.
    public static func localTime(secondsAgo: Int64 = 0) -> String {
        now(minus: secondsAgo).localText("YYYY-MM-DD hh:mm:ss.fff")
    }

    /// Formats the current UTC time as RFC 3339, with milliseconds.
    static func universalTime() -> String { now(minus: 0).utcText("YYYY-MM-DDThh:mm:ss.fffZ") }

    private static func now(minus seconds: Int64) -> Timestamp {
        let (second, rest) = WallClock.nanoseconds.quotientAndRemainder(dividingBy: 1_000_000_000)
        return Timestamp(seconds: Int64(second) - seconds, nanoseconds: Int(rest))
    }
}

/// The process's standard error, which is written through ``LogQueue`` if there is one.
enum StandardError {
    /// Writes a line in one system call if possible, so that concurrent lines do not interleave.
    static func write(_ line: String) {
        let bytes = Array(PathText.shown(line + "\n").utf8)
        if let queue = LogQueue.standardError {
            queue.write(bytes)
        } else {
            _ = Descriptor.writeAll(bytes, to: STDERR_FILENO)
        }
    }
}
