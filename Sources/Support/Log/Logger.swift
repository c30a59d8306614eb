/// A structured logger that writes text lines with `key=value` pairs, or JSON objects.
///
/// Messages and metadata are evaluated only if their level is enabled. A logger is cheap to copy.
public struct Logger: Sendable {
    /// The severity of a message.
    public enum Level: UInt8, Comparable, Sendable {
        case trace, debug, info, notice, warning, error, critical

        /// Returns whether `left` is less severe than `right`.
        @inlinable
        public static func < (left: Level, right: Level) -> Bool { left.rawValue < right.rawValue }
    }

    /// A log entry, as passed to the listener of ``Logger/heard(by:)``.
    public struct Event: Sendable, Hashable {
        /// The timestamp, in local time.
        public var time: String
        /// The severity.
        public var level: Level
        /// The message, followed by its metadata.
        public var text: String
        /// The same in its parts, for readers that word an entry in their own way.
        package var message: String
        package var metadata: Metadata = [:]

        /// Creates a log entry.
        public init(time: String, level: Level, text: String) {
            self.time = time
            self.level = level
            self.text = text
            message = text
        }
    }

    /// Whether lines to standard error are JSON objects.
    private let isJSON: Bool
    /// Key-value pairs attached to a message.
    public typealias Metadata = [String: String]

    /// Lines below this level are not written.
    public var logLevel: Level
    private var metadata: Metadata = [:]
    /// Receives formatted lines instead of standard error, if set.
    private let sink: (@Sendable (String) -> Void)?
    /// Receives every entry in addition to the normal output.
    private var listener: (@Sendable (Event) -> Void)?
    private var repeats: RepeatFilter?

    /// Creates a logger that writes to standard error.
    ///
    /// - Parameters:
    ///   - label: Names the logger in the code; lines do not show it.
    ///   - verbosity: The value of `-v`: 0 for info, 1 for debug, 2 or more for trace.
    ///   - isJSON: Writes a JSON object on each line.
    public init(label: StaticString, verbosity: Int = 0, isJSON: Bool = false) {
        logLevel =
            switch verbosity {
            case ..<1: .info
            case 1: .debug
            default: .trace
            }
        sink = nil
        self.isJSON = isJSON
    }

    /// Creates a logger that passes each line to `sink`, for tests.
    public init(level: Level = .trace, sink: @escaping @Sendable (String) -> Void) {
        logLevel = level
        self.sink = sink
        isJSON = false
    }

    /// A logger that discards all messages.
    public static let silent = Logger(level: .critical) { _ in }

    /// Returns a copy of the logger that also passes each entry to `listener`.
    public func heard(by listener: @escaping @Sendable (Event) -> Void) -> Logger {
        var logger = self
        logger.listener = listener
        return logger
    }

    /// Returns a copy of the logger that writes identical lines at most once a minute.
    ///
    /// The next copy that is written has the number of omitted ones as `repeated`.
    public func countingRepeats() -> Logger {
        var logger = self
        logger.repeats = RepeatFilter()
        return logger
    }

    /// Writes the counts of omitted lines and starts anew; call it when their cause has ended.
    public func flushRepeats() {
        for (line, count) in repeats?.reset() ?? [] {
            emit(line.level, line.message, line.metadata, repeated: count)
        }
    }

    /// Accesses the metadata that is added to every message of this logger.
    public subscript(metadataKey key: String) -> String? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    /// Logs a message if `level` is enabled.
    @inlinable
    public func log(
        _ level: Level, _ message: @autoclosure () -> String,
        metadata: @autoclosure () -> Metadata = [:]
    ) {
        if level >= logLevel { write(level, message(), metadata()) }
    }

    @usableFromInline @inline(never)
    func write(_ level: Level, _ message: String, _ more: Metadata) {
        guard let repeats else { return emit(level, message, more, repeated: 0) }
        if let count = repeats.admit(.init(level: level, message: message, metadata: more)) {
            emit(level, message, more, repeated: count)
        }
    }

    private func emit(_ level: Level, _ message: String, _ more: Metadata, repeated: Int) {
        let time = Logger.localTime()
        var metadata = metadata.merging(more) { $1 }
        if repeated > 0 { metadata["repeated"] = "\(repeated)" }
        if let listener {
            var event = Event(time: time, level: level, text: Logger.text(message, metadata))
            event.message = message
            event.metadata = metadata
            listener(event)
        }
        if isJSON {
            let time = Logger.universalTime()
            let object = Logger.object(at: time, level, message, metadata)
            return StandardError.write(Journal.marked(object, level))
        }
        let line = Logger.line(at: time, level, message, metadata)
        if let sink { sink(line) } else { StandardError.write(Journal.marked(line, level)) }
    }
}

extension Logger {
    /// Logs a frequent diagnostic event.
    @inlinable
    public func trace(
        _ message: @autoclosure () -> String, metadata: @autoclosure () -> Metadata = [:]
    ) { log(.trace, message(), metadata: metadata()) }

    /// Logs an occasional diagnostic event.
    @inlinable
    public func debug(
        _ message: @autoclosure () -> String, metadata: @autoclosure () -> Metadata = [:]
    ) { log(.debug, message(), metadata: metadata()) }

    /// Logs a normal event that is of interest to operators.
    @inlinable
    public func info(
        _ message: @autoclosure () -> String, metadata: @autoclosure () -> Metadata = [:]
    ) { log(.info, message(), metadata: metadata()) }

    /// Logs a normal event that should appear even when `info` is disabled.
    @inlinable
    public func notice(
        _ message: @autoclosure () -> String, metadata: @autoclosure () -> Metadata = [:]
    ) { log(.notice, message(), metadata: metadata()) }

    /// Logs a condition that may need an operator's attention.
    @inlinable
    public func warning(
        _ message: @autoclosure () -> String, metadata: @autoclosure () -> Metadata = [:]
    ) { log(.warning, message(), metadata: metadata()) }

    /// Logs a failure.
    @inlinable
    public func error(
        _ message: @autoclosure () -> String, metadata: @autoclosure () -> Metadata = [:]
    ) { log(.error, message(), metadata: metadata()) }

    /// Logs a failure that prevents the server from working.
    @inlinable
    public func critical(
        _ message: @autoclosure () -> String, metadata: @autoclosure () -> Metadata = [:]
    ) { log(.critical, message(), metadata: metadata()) }
}
