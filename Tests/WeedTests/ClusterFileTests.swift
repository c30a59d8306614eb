@testable import ClusterClient
import Foundation
import Log
import Model
import TestSupport
import Testing

@testable import CommandSupport
@testable import Program

/// What a volume server remembers of its cluster, in several directories.
@Suite struct ClusterFileTests {
    private let directories: [TemporaryDirectory]
    private let file: ClusterFile

    init() throws {
        directories = try (0..<3).map { try TemporaryDirectory("cluster-\($0)") }
        file = ClusterFile(
            directories: directories.map(\.path), logger: .silent)
    }

    private func write(_ text: String, to index: Int) throws {
        try Data(text.utf8).write(to: URL(filePath: directories[index].file(ClusterFile.name)))
    }

    @Test func oneBadDirectoryDoesNotHideWhatOthersSay() throws {
        #expect(try file.load() == ClusterMemory())
        let memory = ClusterMemory(masters: ["a:1"], topologyID: "one")
        file.save(memory)
        // a directory in its place cannot be read
        try FileManager.default.removeItem(atPath: directories[0].file(ClusterFile.name))
        try FileManager.default.createDirectory(
            atPath: directories[0].file(ClusterFile.name), withIntermediateDirectories: false)
        try write("{", to: 1)
        #expect(try file.load() == memory)
    }

    @Test func aClusterIsNotGuessed() throws {
        try write("{", to: 1)
        let damaged = #expect(throws: CommandFailure.self) { try file.load() }
        #expect(damaged?.exitCode == 78)
        #expect(damaged?.description.contains("cluster.json cannot be read") == true)
        try write(#"{"topologyID":"one","masters":[]}"#, to: 0)
        try write(#"{"topologyID":"two","masters":[]}"#, to: 2)
        let foreign = #expect(throws: CommandFailure.self) { try file.load() }
        #expect(foreign?.description.contains("one server cannot be in both") == true)
    }
}
