import Foundation
import TestSupport
import Testing

@Suite struct OutputPathTests {
    private static let stored = [
        "p_1.dat", "p_1.0.lmdb", "p_1.replica", "p_2.idx", "volume.lock", "raft/IDENTITY",
        "generations/1.json",
    ]
    private let folder: TemporaryDirectory

    init() throws {
        folder = try TemporaryDirectory()
        for name in ["raft", "generations", "other"] {
            try FileManager.default.createDirectory(
                atPath: folder.file(name), withIntermediateDirectories: false)
        }
        for name in Self.stored { try Files.write([1], to: folder.file(name)) }
        try FileManager.default.createSymbolicLink(
            atPath: folder.file("other/link.tar"), withDestinationPath: "../p_1.dat")
    }

    private func message(_ command: String, _ name: String) -> String {
        Line.message(command.split(separator: " ").map(String.init) + [folder.file(name)])
    }

    @Test(arguments: [
        "index export 1 -o", "index export -dryRun 1 -o", "backup -dir=b -metricsFile",
        "benchmark -list",
    ])
    func `no output replaces stored data`(command: String) {
        for name in Self.stored + ["9.dat", "other/../p_1.dat", "other/link.tar"] {
            #expect(message(command, name).contains("is reserved"), "\(name)")
        }
        for name in ["run_1.txt", "copy.idx", "other/1.dat"] {
            #expect(message(command, name) == "accepted")
        }
    }

    @Test func `an archive does not follow a link to a volume`() {
        #expect(message("export 1 -o", "other/link.tar").contains("is reserved"))
    }

    @Test func `an index may be exported next to its own volume`() {
        #expect(message("index export 2 -o", "p_2.idx") == "accepted")
    }
}
