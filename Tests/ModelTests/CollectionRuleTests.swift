import Model
import Testing

@Suite struct CollectionRuleTests {
    private func rule(_ name: String, _ fields: KeyValuePairs<CollectionRule.Field, String>) throws
        -> CollectionRule
    {
        var rule = CollectionRule(name: name)
        for (field, text) in fields { try rule.set(field, to: text) }
        try rule.check()
        return rule
    }

    @Test(
        arguments: [
            ("2TB", 2_000_000_000_000, "2TB"), ("1.5tib", 3 << 39, "1536GiB"),
            ("500GiB", 500 << 30, "500GiB"),
            ("0.1kB", 100, "100B"), ("1024000B", 1_024_000, "1000KiB"),
        ] as [(String, UInt64, String)])
    func aQuotaIsWrittenBackExactly(text: String, bytes: UInt64, shown: String) throws {
        let parsed = try rule("a", [.quota: text])
        #expect(parsed.quotaBytes == bytes && parsed[.quota] == shown)
        #expect(try rule("a", [.quota: shown]) == parsed)
    }

    @Test(
        arguments: [
            ("90s", 90, "90s"), ("2m", 120, "2m"), ("2M", 5_184_000, "60d"), ("1w", 604_800, "7d"),
            ("365d", 31_536_000, "1y"),
        ] as [(String, UInt64, String)])
    func agesTellMinutesFromMonths(text: String, seconds: UInt64, shown: String) throws {
        let parsed = try rule("a", [.encodeAfter: text])
        #expect(parsed.encodeAfterSeconds == seconds && parsed[.encodeAfter] == shown)
    }

    @Test(
        arguments: [
            (.replication, "9"), (.replication, "300"), (.replication, ""), (.ttl, "30"),
            (.ttl, "5s"), (.ttl, ""),
            (.disk, "a,b"), (.disk, "a b"), (.disk, "NONE"), (.quota, "100"), (.quota, "0GB"),
            (.quota, "-1GB"),
            (.quota, "1..5GB"), (.quota, ".5GB"), (.quota, "GB"), (.quota, "9999999PB"),
            (.quota, "٣GB"),
            (.quota, "99999999999999999999999999999999999999999PiB"), (.moveAfter, "7"),
            (.moveAfter, "0s"),
            (.moveAfter, "1.5d"), (.moveAfter, "7D"), (.moveAfter, "256y"), (.moveAfter, "never"),
            (.shards, "4"),
            (.shards, "30+3"),
        ] as [(CollectionRule.Field, String)])
    func aBadValueNamesItsFieldAndAnExample(field: CollectionRule.Field, text: String) {
        var rule = CollectionRule(name: "a")
        let error = #expect(throws: RuleError.self) { try rule.set(field, to: text) }
        #expect(error?.description.hasPrefix("\(field.rawValue) must be") == true && rule.isEmpty)
        #expect(error?.description.split(separator: " ").contains("such") == true)
    }

    @Test func fieldsMustFitTheNameAndEachOther() throws {
        for name in ["a/b", ".a", "a*b", "a**", String(repeating: "a", count: 201)] {
            #expect(throws: RuleError.self) { try rule(name, [.quota: "1GB"]) }
        }
        for name in ["", "*", "logs-*"] {
            #expect(throws: RuleError.self) { try rule(name, [.ttl: "1d"]) }
        }
        #expect(throws: RuleError.self) { try rule("a", [.moveAfter: "1d"]) }
        #expect(throws: RuleError.self) { try rule("a", [.moveTo: "hdd"]) }
        #expect(throws: RuleError.self) {
            try rule("a", [.moveAfter: "1d", .moveTo: "hdd", .encodeAfter: "24h"])
        }
        #expect(try rule("*", [.ttl: "0", .quota: "1GB", .quota: "none"]).isEmpty)
        #expect(
            try rule("a", [.moveAfter: "1d", .moveTo: "HDD", .encodeAfter: "never"]).flags
                == "-moveAfter=1d -moveTo=hdd -encodeAfter=never")
    }
}
