import Security
import Locks
import TestSupport
import Testing

@Suite final class SecurityMonitorTests: Sendable {
    private let directory: TemporaryDirectory
    private let monitor: SecurityMonitor
    private let applied = Mutex<[String]>([])

    init() throws {
        directory = try TemporaryDirectory()
        try directory.write("a = 'one'")
        monitor = SecurityMonitor(
            try sources(directory.path).load(), sources: sources(directory.path))
        let certificate = directory.file("certificate")
        try monitor.subscribe("recorder", files: { _ in [certificate] }) { [unowned self] new in
            { self.applied.withLock { $0.append(new["a"] ?? "none") } }
        }
    }

    private var values: [String] { applied.withLock { $0 } }

    private func poll(times: Int) { for _ in 0..<times { _ = monitor.poll() } }

    @Test func aChangeIsAppliedOnceItIsStable() throws {
        poll(times: 3)
        try directory.write("a = 'half'")
        poll(times: 1)
        try directory.write("a = 'two'")
        poll(times: 4)
        #expect(values == ["one", "two"])
        try directory.write("renewed", to: "certificate")
        poll(times: 4)
        #expect(values == ["one", "two", "two"])
    }

    @Test func aFileThatChangesBetweenTwoSubscriptionsIsReloaded() throws {
        try directory.write("renewed", to: "certificate")
        try monitor.subscribe("later") { _ in {} }
        poll(times: 4)
        #expect(values == ["one", "one"])
    }

    @Test func oneRefusalKeepsEverything() throws {
        try monitor.subscribe("strict") { new in
            guard new["a"] != "bad" else { throw new.error("a", "is bad") }
            return {}
        }
        for text in ["a = 'bad'", "[a"] {
            try directory.write(text)
            #expect(throws: SecurityError.self) { try self.monitor.reload() }
            #expect(values == ["one"] && monitor.current["a"] == "one" && monitor.failure != nil)
        }
        try directory.write("a = 'two'")
        try monitor.reload()
        #expect(values == ["one", "two"] && monitor.failure == nil)
    }

    @Test func aFailedReloadIsRetriedAndReportedOnce() throws {
        let permit = directory.file("permit")
        try monitor.subscribe("waiting") { new in
            guard new["a"] == "one" || Files.exist(permit) else { throw new.error("a", "is early") }
            return {}
        }
        try directory.write("a = 'two'")
        #expect((0..<5).compactMap { _ in monitor.poll() }.count == 1)
        #expect(values == ["one"] && monitor.failure != nil)
        try directory.write("", to: "permit")
        #expect((0..<5).compactMap { _ in monitor.poll() }.count == 1)
        #expect(values == ["one", "two"] && monitor.failure == nil)
    }

    @Test func aFileThatAnotherOneHidesIsListed() throws {
        let later = try TemporaryDirectory()
        let both = sources(directory.path, later.path)
        for place in [directory, later] { try place.write("jwt.signing.key = 'one'") }
        #expect(both.ignoredFiles(beside: try both.load(), further: []).isEmpty)
        try later.write("jwt.signing.key = 'two'")
        #expect(
            both.ignoredFiles(beside: try both.load(), further: []) == [later.file("security.toml")]
        )
        #expect(SecuritySources.standardDirectories(home: nil).last == "/etc/weed")
    }

    @Test func anEmptiedFileIsAppliedOnlyOnRequest() throws {
        try directory.write("")
        poll(times: 4)
        #expect(values == ["one"] && monitor.failure != nil)
        try monitor.reload()
        #expect(values == ["one", "none"])
    }
}
