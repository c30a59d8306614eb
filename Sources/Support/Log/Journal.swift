import Glibc

/// Marks lines with the priorities by which `journalctl -p` filters.
package enum Journal {
    /// Whether standard error goes to systemd's journal.
    ///
    /// A child process inherits the variable even if its output is redirected, so the device and
    /// inode in it must match.
    private static let isStandardError: Bool = {
        var status = stat()
        guard let stream = unsafe getenv("JOURNAL_STREAM"),
            unsafe fstat(STDERR_FILENO, &status) == 0
        else { return false }
        return unsafe String(cString: stream) == "\(status.st_dev):\(status.st_ino)"
    }()

    /// Returns `text` with a priority before each line if standard error goes to the journal.
    package static func marked(_ text: String, _ level: Logger.Level) -> String {
        guard isStandardError else { return text }
        let prefix =
            switch level {
            case .trace, .debug: "<7>"
            case .info: "<6>"
            case .notice: "<5>"
            case .warning: "<4>"
            case .error: "<3>"
            case .critical: "<2>"
            }
        return text.utf8.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
            .map { prefix + String(decoding: $0, as: UTF8.self) }.joined(separator: "\n")
    }
}
