import FoundationEssentials

/// Runs a program that prepares a test.
public enum Script {
    /// The output of a program that failed, as one line.
    public struct Failure: Error, CustomStringConvertible {
        /// The program's own words, or how it ended if it printed nothing.
        public let description: String
    }

    /// Returns the program's output, and throws unless it exits with 0 within `seconds`.
    @discardableResult
    public static func run(
        _ program: String, _ arguments: [String], seconds: Double = 60
    ) throws -> String {
        let scratch = try TemporaryDirectory("script")
        let environment = ProcessInfo.processInfo.environment.map { "\($0)=\($1)" }
        let child = try ChildProcess(
            program, arguments, environment: environment, output: scratch.file("output"))
        let status = child.waitForExit(seconds: seconds)
        let text = String(decoding: Files.read(scratch.file("output")) ?? [], as: UTF8.self)
        guard status == .code(0) else {
            let words = text.split(whereSeparator: \.isWhitespace).joined(separator: " ")
            let end = status.map { "ended with \($0)" } ?? "did not end within \(seconds) s"
            throw Failure(description: words.isEmpty ? "\(program) \(end)" : words)
        }
        return text
    }
}
