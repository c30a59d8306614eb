import ClusterClient
import Glibc
package import Log
import Platform
import Locks

/// Unbuffered output to standard output and standard error.
package enum Terminal {
    /// The line width to use if the terminal's is unknown.
    private static let defaultColumns = 80

    /// Prints a line to standard output; if that fails, the command later exits with status 1.
    package static func out(_ text: String) {
        guard let code = write(text + "\n", to: STDOUT_FILENO) else { return }
        _ = outputError.compareExchange(expected: 0, desired: code, ordering: .relaxed)
    }

    /// The first failure to write to standard output, if any.
    package static var outputFailure: CommandFailure? {
        let code = outputError.load(ordering: .relaxed)
        return code == 0 ? nil : CommandFailure(outputError: code)
    }

    /// Whether the reader of standard output has closed the pipe, as `head` does.
    package static var isPipeClosed: Bool { outputError.load(ordering: .relaxed) == EPIPE }

    private static let outputError = Atomic<CInt>(0)

    /// Prints a line to standard error.
    ///
    /// Once ``writeJSON()`` has been called, the line is printed as a JSON log entry with the given
    /// `level`.
    package static func error(_ text: String, _ level: Logger.Level = .info) {
        var text = text
        if let source = source.withLock({ $0 }), text.hasPrefix("weed: ") {
            text = "weed: \(source): \(text.dropFirst(6))"
        }
        guard isJSON.load(ordering: .relaxed) else {
            return draw(Journal.marked(text, level) + "\n")
        }
        let words = text.drop { $0 == " " }
        Logger(label: "weed", isJSON: true).log(
            level, String(words.hasPrefix("weed: ") ? words.dropFirst(6) : words))
    }

    /// Names this process in its messages, because it shares standard error with others.
    package static func name(source name: String) { source.withLock { $0 = line(name) } }
    private static let source = Mutex<String?>(nil)

    /// Switches standard error to JSON log records, to match a server's `-log_json`.
    package static func writeJSON() { isJSON.store(true, ordering: .relaxed) }
    private static let isJSON = Atomic(false)

    /// Writes text to standard error without a newline, as for a prompt.
    package static func draw(_ text: String) { _ = write(text, to: STDERR_FILENO) }

    /// Replaces control characters with spaces, so that untrusted text prints safely on one line.
    package static func line(_ text: String) -> String {
        guard text.utf8.contains(where: { !(0x20..<0x7f).contains($0) }) else { return text }
        var line = String.UnicodeScalarView()
        for scalar in text.unicodeScalars {
            line.append(scalar.properties.generalCategory == .control ? " " : scalar)
        }
        return String(line)
    }

    package static var errorIsTerminal: Bool { isatty(STDERR_FILENO) == 1 }

    /// The line width: `COLUMNS` if set, else the terminal's width, else 80.
    package static var columns: Int {
        if let told = unsafe getenv("COLUMNS"), let columns = Int(unsafe String(cString: told)),
            columns > 0
        {
            return columns
        }
        return columns(of: STDOUT_FILENO)
    }

    private static func columns(of descriptor: CInt) -> Int {
        var size = winsize()
        guard unsafe ioctl(descriptor, UInt(TIOCGWINSZ), &size) == 0, size.ws_col > 0 else {
            return defaultColumns
        }
        return Int(size.ws_col)
    }

    /// Makes writes to a closed pipe or standard stream return errors.
    ///
    /// Call this before opening any file. Otherwise SIGPIPE would kill the process, and output to a
    /// closed stream would go to the next file that reuses its descriptor.
    package static func prepare() {
        signal(SIGPIPE, SIG_IGN)
        for descriptor in [STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO]
        where fcntl(descriptor, F_GETFD) < 0 {
            _ = unsafe open("/dev/null", descriptor == STDIN_FILENO ? O_WRONLY : O_RDONLY)
        }
    }
}

// MARK: - The status line

extension Terminal {
    private static let isStatusShown = Mutex(false)
    private static let erase = "\r\u{1b}[K"

    /// Whether standard error is a terminal that can redraw a status line, such as a progress bar.
    package static var showsStatus: Bool {
        errorIsTerminal && (unsafe getenv("TERM").map { unsafe String(cString: $0) }) != "dumb"
    }

    /// The width of the status line.
    package static var statusColumns: Int { columns(of: STDERR_FILENO) }

    /// Replaces the status line, or erases it if `line` is `nil`.
    package static func showStatus(_ line: String?) {
        isStatusShown.withLock { isShown in
            // Disable line wrapping while drawing, since wide characters can overflow the line.
            let text = line.map { "\r\u{1b}[?7l\(PathText.shown($0))\u{1b}[K\u{1b}[?7h" } ?? erase
            if isShown || line != nil {
                _ = Descriptor.writeAll(Array(text.utf8), to: STDERR_FILENO)
            }
            isShown = line != nil
        }
    }

    private static func write(_ text: String, to descriptor: CInt) -> CInt? {
        write(Array(PathText.shown(text).utf8), to: descriptor)
    }

    /// Erases the status line and writes to a standard stream; returns `errno` on failure.
    package static func write(_ bytes: [UInt8], to descriptor: CInt) -> CInt? {
        if descriptor == STDERR_FILENO, let queue = LogQueue.standardError {
            queue.write(bytes)
            return nil
        }
        // Skip the lock for a pipe, which can block and must not hold up the other stream.
        guard isatty(descriptor) == 1 else { return Descriptor.writeAll(bytes, to: descriptor) }
        return isStatusShown.withLock { isShown in
            if isShown { _ = Descriptor.writeAll(Array(erase.utf8), to: STDERR_FILENO) }
            isShown = false
            return Descriptor.writeAll(bytes, to: descriptor)
        }
    }

}
