internal import ClusterClient
internal import Glibc
internal import Log
internal import Platform
internal import Synchronization

/// Lines to the standard streams, without buffering surprises.
enum Terminal {
    /// Columns of a line when nobody tells.
    private static let usualColumns = 80

    /// A line to standard output; if it cannot be written, the command ends with exit status 1.
    static func out(_ text: String) {
        guard let code = write(text + "\n", to: STDOUT_FILENO) else { return }
        _ = outputError.compareExchange(expected: 0, desired: code, ordering: .relaxed)
    }

    /// Why a line to standard output was lost; `nil` while none was.
    static var outputFailure: CommandFailure? {
        let code = outputError.load(ordering: .relaxed)
        return code == 0 ? nil : CommandFailure(outputError: code)
    }
    private static let outputError = Atomic<CInt>(0)

    /// A line to standard error, or a JSON object that says the same.
    static func error(_ text: String, _ level: Logger.Level = .info) {
        guard isJSON.load(ordering: .relaxed) else { return draw(text + "\n") }
        let words = text.drop { $0 == " " }
        Logger(label: "weed", isJSON: true).log(
            level, String(words.hasPrefix("weed: ") ? words.dropFirst(6) : words))
    }

    /// Makes every line to standard error a JSON object from here on, as the log of a server is.
    static func writeJSON() { isJSON.store(true, ordering: .relaxed) }
    private static let isJSON = Atomic(false)

    /// Text as it is to standard error, for a prompt.
    static func draw(_ text: String) { _ = write(text, to: STDERR_FILENO) }

    /// What others wrote, as it stands in a line: characters that would end the line or steer the terminal are
    /// blanks.
    static func line(_ text: String) -> String {
        guard text.utf8.contains(where: { !(0x20..<0x7f).contains($0) }) else { return text }
        var line = String.UnicodeScalarView()
        for scalar in text.unicodeScalars {
            line.append(scalar.properties.generalCategory == .control ? " " : scalar)
        }
        return String(line)
    }

    /// Whether standard error is a terminal.
    static var errorIsTerminal: Bool { isatty(STDERR_FILENO) == 1 }

    /// Columns of the terminal: what `COLUMNS` says, else its own word, else 80.
    static var columns: Int {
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
            return usualColumns
        }
        return Int(size.ws_col)
    }

    /// Makes writes to a closed pipe or a closed standard stream fail; call it before any file is opened.
    ///
    /// Otherwise the first would kill the process, and the second would go to whichever file took the descriptor.
    static func prepare() {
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

    /// Whether standard error can show a line that is drawn over.
    static var showsStatus: Bool { errorIsTerminal && Weed.variable("TERM") != "dumb" }

    /// Columns for the status line.
    static var statusColumns: Int { columns(of: STDERR_FILENO) }

    /// Replaces the status line, or erases it.
    static func showStatus(_ line: String?) {
        isStatusShown.withLock { isShown in
            // Wrapping is off meanwhile: wide characters can make a line longer than it counts.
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

    /// Writes bytes to a standard stream, in place of the status line; returns the error code if that fails.
    static func write(_ bytes: [UInt8], to descriptor: CInt) -> CInt? {
        // A pipe can block for long, and must not hold up the other stream.
        guard isatty(descriptor) == 1 else { return Descriptor.writeAll(bytes, to: descriptor) }
        return isStatusShown.withLock { isShown in
            if isShown { _ = Descriptor.writeAll(Array(erase.utf8), to: STDERR_FILENO) }
            isShown = false
            return Descriptor.writeAll(bytes, to: descriptor)
        }
    }

}
