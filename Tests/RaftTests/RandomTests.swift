import Testing

@testable import Raft

#if canImport(Glibc)
    import Glibc
#endif

@Suite struct RandomTests {
    /// Seeds per run; `RAFT_SEEDS` asks for more, `RAFT_SEED` for a first one.
    private static func number(_ name: String) -> UInt64? {
        guard let text = unsafe getenv(name) else { return nil }
        return unsafe UInt64(String(cString: text))
    }

    @Test func nothingIsLostWhateverFails() throws {
        let first = RandomTests.number("RAFT_SEED") ?? 1
        let count = RandomTests.number("RAFT_SEEDS") ?? 80
        var totals: [String: Int] = [:]
        for seed in first..<first + count {
            var chaos = try Chaos(seed: seed)
            for _ in 0..<2000 {
                try chaos.step()
                if !chaos.net.oracle.violations.isEmpty { break }
                if let host = chaos.net.hosts.first(where: { $0.error != nil }) {
                    chaos.net.oracle.violated("node \(host.id) halts: \(host.error!)")
                    break
                }
            }
            if chaos.net.oracle.violations.isEmpty { try chaos.calm() }
            let violations = chaos.net.oracle.violations
            #expect(violations == [], "seed \(seed)")
            for (name, times) in chaos.net.oracle.counts { totals[name, default: 0] += times }
        }
        print("seeds \(first)..<\(first + count):", totals.sorted { $0.key < $1.key })
        for name in ["elections", "truncations", "installs", "changes", "transfers"] {
            #expect(totals[name, default: 0] > 0, "\(name) never happened")
        }
    }
}
