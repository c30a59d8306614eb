import Foundation
import TestSupport

/// A child process, its output collected.
final class Child {
    private let process = Process()
    private let outputPath: URL
    private let errorPath: URL
    private let input = Pipe()

    init(
        _ arguments: [String], program: String? = nil, holdsInput: Bool = false,
        environment: [String: String] = [:]
    ) throws {
        let base = FileManager.default.temporaryDirectory
        let name = "weed-child-\(UInt64.random(in: 0 ... .max))"
        outputPath = base.appending(path: name + ".out")
        errorPath = base.appending(path: name + ".err")
        for path in [outputPath, errorPath] {
            try Data().write(to: path)
        }
        process.executableURL =
            URL(filePath: program ?? Repository.weed)
        process.arguments = arguments
        // weed would take the variables that steer the tests for its own settings, and warn of them.
        let inherited = ProcessInfo.processInfo.environment.filter { !$0.key.hasPrefix("WEED_") }
        process.environment = inherited.merging(environment) { $1 }
        process.standardOutput = try FileHandle(forWritingTo: outputPath)
        process.standardError = try FileHandle(forWritingTo: errorPath)
        process.standardInput = holdsInput ? input : FileHandle.nullDevice
        try process.run()
    }

    deinit {
        if process.isRunning { kill(process.processIdentifier, SIGKILL) }
        for path in [outputPath, errorPath] { try? FileManager.default.removeItem(at: path) }
    }

    static func serverArguments(_ directory: URL) -> [String] {
        [
            "server", "-dir=\(directory.path)", "-ip=127.0.0.1", "-master.port=0",
            "-volume.port=0",
        ]
    }

    /// Returns `arguments` followed by `flags`, whose `-dir` replaces theirs, as a second is refused.
    static func overriding(_ arguments: [String], with flags: [String]) -> [String] {
        let hasDirectory = flags.contains { $0.hasPrefix("-dir=") }
        return arguments.filter { !(hasDirectory && $0.hasPrefix("-dir=")) } + flags
    }

    /// A server on free ports; returns when it says that it is ready.
    static func server(_ directory: URL) throws -> Child {
        let child = try Child(serverArguments(directory))
        try child.waitUntil("the server is ready") { $0.contains("try it:") }
        return child
    }

    /// What curl prints for a request; retries while the server makes volumes.
    static func curl(_ arguments: [String]) throws -> String {
        let child = try Child(["-fsS", "--retry", "5"] + arguments, program: "/usr/bin/curl")
        let code = child.wait()
        guard code == 0 else { throw ChildError(text: "curl ended with \(code): \(child.errors)") }
        return child.output
    }

    var pid: Int32 { process.processIdentifier }
    var output: String { (try? String(contentsOf: outputPath, encoding: .utf8)) ?? "" }
    var errors: String { (try? String(contentsOf: errorPath, encoding: .utf8)) ?? "" }

    /// The address a start line names.
    func address(_ what: String) -> String? {
        errors.split(separator: "\n").first { $0.hasPrefix("  \(what) ") }
            .flatMap { $0.split(separator: " ").last.map(String.init) }
    }

    func signal(_ number: Int32) { kill(pid, number) }

    func feed(_ text: String) { try? input.fileHandleForWriting.write(contentsOf: Data(text.utf8)) }

    func wait() -> Int32 {
        process.waitUntilExit()
        return process.terminationStatus
    }

    /// Waits until a volume server has joined and printed its address, which happen in either order.
    func waitUntilJoined() throws {
        try waitUntil("it joined") {
            $0.contains("sending heartbeats to master") && address("volume server") != nil
        }
    }

    /// Waits for something the process does.
    func waitUntil(
        _ what: String, seconds: Double = 30, _ isTrue: (String) throws -> Bool
    ) throws {
        let end = Date().addingTimeInterval(seconds)
        while Date() < end {
            if try isTrue(errors) { return }
            guard process.isRunning else {
                throw ChildError(text: "the process ended before \(what):\n\(errors)")
            }
            usleep(10_000)
        }
        throw ChildError(text: "not within \(seconds) s: \(what); it said:\n\(errors)")
    }
}

/// A child process did not do what was expected of it.
struct ChildError: Error, CustomStringConvertible {
    let text: String
    var description: String { text }
}
