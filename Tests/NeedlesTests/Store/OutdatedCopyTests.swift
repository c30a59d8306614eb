import Foundation
import Model
import Platform
import Testing

@testable import Needles

/// A disk that is mounted in place of its newer copy.
@Suite struct OutdatedCopyTests {
    private let scratch = Scratch()
    private var data: String { scratch.file("data") }

    /// Runs a server with one data directory, and returns the problems that it reports.
    @discardableResult
    private func run(_ body: (VolumeStore) throws -> Void = { _ in }) throws -> [DirectoryProblem
        .Kind]
    {
        var configuration = StoreConfiguration.server([data])
        configuration.masterDirectory = scratch.path
        let store = try VolumeStore(configuration, logger: quiet)
        defer { store.close() }
        try body(store)
        return store.problems.map(\.kind)
    }

    /// Exchanges the data directory and the copy beside it.
    private func swapDisks() throws {
        for (old, new) in [("data", "aside"), ("copy", "data"), ("aside", "copy")] {
            try FileManager.default.moveItem(atPath: scratch.file(old), toPath: scratch.file(new))
        }
    }

    private func fillAndCopy(replication: ReplicaPlacement = .single) throws {
        try run {
            try $0.create(1, collection: "", replication: replication, ttl: .none, diskType: "")
                .put(1, [1])
        }
        try FileManager.default.copyItem(atPath: data, toPath: scratch.file("copy"))
    }

    @Test func aCopyTakesOverUntilItHasMissedARun() throws {
        try fillAndCopy()
        try swapDisks()
        #expect(try run() == [])
        try swapDisks()
        #expect(try run() == [.outdated])
        #expect(try run() == [.outdated])
        try swapDisks()
        #expect(try run() == [])
    }

    @Test func removingTheMarkAcceptsTheCopy() throws {
        try fillAndCopy()
        try run()
        try swapDisks()
        #expect(try run() == [.outdated])
        let problems = try run { store in
            try PosixDisk().remove(data + "/outdated-copy")
            _ = store.runs?.forgetIfAccepted(0)
        }
        #expect(problems == [])
        #expect(try run() == [])
    }

    @Test func replicatedVolumesAreLeftToTheLeader() throws {
        try fillAndCopy(replication: ReplicaPlacement(stored: 1))
        try run()
        try swapDisks()
        #expect(try run() == [])
    }

    @Test func theStoredCountsAreRead() throws {
        var id = ""
        try fillAndCopy()
        try run { id = $0.directoryIDs[0] }
        try "\(id) 4\n".write(toFile: data + "/volume-runs", atomically: false, encoding: .utf8)
        try "\(id) 5\n".write(
            toFile: scratch.file("volume-runs"), atomically: false, encoding: .utf8)
        #expect(try run() == [.outdated])
    }
}
