import Flags
import Foundation
import TestSupport
import Testing

@testable import Program

/// What the program says to command lines, compared with Tests/Fixtures/help, word for word.
///
/// There a line with `$` is a command, `|` stands before what goes to standard output, `!` before
/// what goes to standard error, and `=` before the exit code.
@Suite struct TranscriptTests {
    static let files = ["weed", "wrong"] + Weed.command.commands.map(\.name)
    /// One command and what it is answered.
    struct Talk {
        var arguments: [String] = []
        var output = ""
        var errors = ""
        var code: Int32 = 0

        static func all(in file: String) throws -> [Talk] {
            let text = try String(
                contentsOfFile: "\(Repository.fixtures)/help/\(file).txt", encoding: .utf8)
            var talks: [Talk] = []
            var talk = Talk()
            for line in text.split(separator: "\n") {
                let rest = line.dropFirst(2)
                switch line.first {
                case "$":
                    talk = Talk(arguments: rest.split(separator: " ").dropFirst().map(String.init))
                case "|": talk.output += rest + "\n"
                case "!": talk.errors += rest + "\n"
                default:
                    talk.code = try #require(Int32(rest))
                    talks.append(talk)
                }
            }
            return talks
        }
    }

    @Test(arguments: files) func says(_ file: String) throws {
        let talks = try Talk.all(in: file)
        #expect(!talks.isEmpty)
        for talk in talks {
            let child = try Child(talk.arguments)
            let code = child.wait()
            let line = "weed \(talk.arguments.joined(separator: " "))"
            #expect(code == talk.code, "\(line)")
            #expect(child.output == talk.output, "\(line)")
            #expect(child.errors == talk.errors, "\(line)")
        }
    }
}
