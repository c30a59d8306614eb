import Flags
import Testing

@testable import Program

/// Command lines as the program reads them, without running anything.
enum Line {
    /// The command that `arguments` call, its flags read and checked.
    static func read<Task: Runnable>(_ type: Task.Type, _ arguments: [String]) throws -> Task {
        guard case .run(let task, _) = try Weed.command.read(arguments) else {
            throw UsageError("it asks for help")
        }
        return try #require(task as? Task)
    }

    /// What is said about a command line that is wrong.
    static func message(_ arguments: [String]) -> String {
        do {
            _ = try Weed.command.read(arguments)
            return "accepted"
        } catch {
            return "\(error)"
        }
    }

    /// What is said about flags that have no effect.
    static func notes(_ arguments: [String]) throws -> [String] {
        guard case .run(_, let notes) = try Weed.command.read(arguments) else { return ["help"] }
        return notes
    }
}
