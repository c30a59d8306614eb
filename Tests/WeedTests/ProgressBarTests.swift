@testable import ClusterClient
import Testing

@testable import CommandSupport
@testable import Program

@Suite("Progress bar")
struct ProgressBarTests {
    private typealias Snapshot = ProgressBar.Snapshot

    @Test("a known total gives a bar, the rate and the time left")
    func knownTotal() {
        let shown = Snapshot(label: "upload", done: 500_000_000, total: 2_000_000_000, rate: 25e6)
        #expect(
            shown.line(columns: 80)
                == "upload [===          ] 25%  500 MB of 2.0 GB, 25.0 MB/s, 60 s left")
    }

    @Test("an unknown total gives the amount and the rate")
    func unknownTotal() {
        let shown = Snapshot(label: "scan", unit: .items("files"), done: 12, rate: 0.5)
        #expect(shown.line(columns: 80) == "scan  12 files, 30/min")
    }

    @Test("stalled, empty and overrun work has no time left")
    func edges() {
        for shown in [
            Snapshot(label: "a", done: 1, total: 2, rate: 0), Snapshot(label: "a", total: 0),
            Snapshot(label: "a", done: .max, total: 2, rate: 1e30),
        ] { #expect(!shown.line(columns: 200).contains("left")) }
        #expect(Snapshot(label: "a", total: 0).line(columns: 80).contains("100%"))
    }

    @Test("the line fits and holds no control characters", arguments: [0, 1, 20, 80])
    func fits(columns: Int) {
        let note = "a\u{1b}[2J\n" + String(repeating: "x", count: 100)
        let line = Snapshot(label: "get", total: 9, note: note).line(columns: columns)
        #expect(line.count == max(0, columns - 1))
        #expect(line.utf8.allSatisfy { $0 >= 0x20 })
    }
}
