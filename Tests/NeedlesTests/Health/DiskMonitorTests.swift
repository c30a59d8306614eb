import Testing

@testable import Needles

@Suite struct DiskMonitorTests {
    private let monitor = DiskMonitor(path: "/data", timeout: .seconds(10), isShared: true)

    /// Whether it is stalled after so many seconds more.
    private func isStalled(after seconds: Int) -> Bool {
        for _ in 0..<seconds { _ = monitor.check(after: .seconds(1)) }
        return monitor.stall != nil
    }

    @Test func aLongCallHasMoreTimeAndIsNotSlow() {
        monitor.measureLong {
            #expect(!isStalled(after: 100) && !monitor.isSlow)
            #expect(isStalled(after: 30) && monitor.isSlow)
        }
        #expect(!isStalled(after: 2))
    }

    @Test func aStallLastsUntilTheCallsThatBeganMeanwhileHaveReturned() {
        monitor.measure { #expect(isStalled(after: 12)) }
        monitor.measure { #expect(isStalled(after: 3)) }
        #expect(!isStalled(after: 1))
    }

    @Test func onlyItsOwnRefusalsCountAsAStall() throws {
        let reason = try #require(monitor.measure { isStalled(after: 12) ? monitor.stall : nil })
        #expect(!isStalled(after: 2))
        #expect(monitor.stall(in: .io(reason)) == reason)
        #expect(monitor.stall(in: .readOnly(1, reason: reason)) == reason)
        #expect(monitor.stall(in: .io("cannot open /data/\(reason)")) == nil)
    }
}
