import Security
import Synchronization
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

    @Test func anEmptiedFileIsAppliedOnlyOnRequest() throws {
        try directory.write("")
        poll(times: 4)
        #expect(values == ["one"] && monitor.failure != nil)
        try monitor.reload()
        #expect(values == ["one", "none"])
    }
}
