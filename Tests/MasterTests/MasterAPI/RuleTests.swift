import Allocation
import Cluster
import Model
import ReplicaControl
import Synchronization
import Testing

@testable import Master

@Suite struct RuleTests {
    private static func rule(_ name: String, _ fields: KeyValuePairs<CollectionRule.Field, String>)
        throws -> CollectionRule
    {
        var rule = CollectionRule(name: name)
        for (field, text) in fields { try rule.set(field, to: text) }
        return rule
    }

    private static func adding(_ rule: CollectionRule) -> CatalogChange {
        .replaceRule(CollectionRule(name: rule.name.text), with: rule)
    }

    private static func state(_ rules: CollectionRule...) -> MasterState {
        var state = MasterState()
        _ = state.apply(.enableCatalog(authority: 7))
        _ = state.apply(.changeCatalog(rules.map(adding)))
        return state
    }

    @Test func theStoredBytesOfARuleStayReadable() throws {
        let rule = try Self.rule(
            "pics",
            [
                .replication: "010", .ttl: "3d", .disk: "ssd", .quota: "300B", .moveAfter: "1s",
                .moveTo: "hdd", .encodeAfter: "never", .shards: "4+2",
            ])
        let name = [4] + Array("pics".utf8)
        let stored: [UInt8] = name + [0xFF, 10, 3, 3, 3, 0x73, 0x73, 0x64, 0xAC, 2, 1, 0, 0, 4, 2]
        let entry: [UInt8] = [1, 12, 0, 0, 0, 27, 5] + name + [0] + stored
        #expect(try MasterCommand(decoding: entry) == .changeCatalog([Self.adding(rule)]))
        let state = Self.state(rule)
        #expect(state.encode(.changeCatalog([Self.adding(rule)])) == [1, 15] + entry[2...])
        #expect(state.pages == [1 << 33: stored] && state.encoded[0] == 8)
        #expect(try MasterState(decoding: state.encoded, pages: state.pages) == state)
        for length in 1..<stored.count {
            #expect(throws: MasterCodingError.self) {
                try MasterState(
                    decoding: state.encoded, pages: [1 << 33: Array(stored.prefix(length))])
            }
        }
    }

    @Test func aRecoveryKeepsRules() throws {
        #expect(Self.state().pages.isEmpty)
        let rule = try Self.rule("a*", [.quota: "1GB"])
        var state = Self.state(rule)
        _ = state.apply(.enableCatalog(authority: 8))
        #expect(state.catalog.rules.all == [rule])
        #expect(state.apply(.changeCatalog([Self.adding(rule)])) == .catalogChanged([.conflict]))
        _ = state.apply(.changeCatalog([.replaceRule(rule, with: CollectionRule(name: "a*"))]))
        #expect(state.catalog.rules.isEmpty)
    }

    @Test(arguments: StateFormat.allCases, 1..<8)
    func laterFieldsSurviveTheLogAndASnapshot(_ format: StateFormat, fields: Int) throws {
        var rule = try Self.rule("a", [.quota: "1GB"])
        if fields & 1 != 0 { try rule.set(.shards, to: "4+2") }
        if fields & 2 != 0 { try rule.set(.tierAfter, to: "180d") }
        if fields & 4 != 0 { try rule.set(.writableVolumes, to: "24") }
        let command = MasterCommand.changeCatalog([Self.adding(rule)])
        var state = Self.state(rule)
        _ = state.apply(.raiseFormat(format))
        #expect(try MasterCommand(decoding: state.encode(command)) == command)
        let restored = try MasterState(decoding: state.encoded, pages: state.pages)
        #expect(restored.format == format && restored.catalog.rules.all == [rule])
    }

    @Test func theClosestRuleAppliesByTheBytesOfItsName() throws {
        var catalog = Catalog()
        for name in ["log*", "*", "logs-1", "logs-*", "\u{e9}"] {
            catalog.apply(Self.adding(try Self.rule(name, [.quota: "1GB"])))
        }
        let found = ["logs-1", "logs-10", "logs-", "log", "lo", "", "\u{e9}", "e\u{301}"].map {
            catalog.rules.rule(for: $0)?.name.text
        }
        #expect(found == ["logs-1", "logs-*", "logs-*", "log*", "*", "*", "\u{e9}", "*"])
    }

    @Test func aFirstRuleNamesTheFieldsOfThePatternThatItReplaces() throws {
        let rules = Self.state(
            try Self.rule("*", [.disk: "ssd"]),
            try Self.rule("user-*", [.replication: "001", .quota: "10G"]),
            try Self.rule("user-b", [.quota: "1GB"])
        ).catalog.rules
        let lost = try ["user-a", "user-a*", "user-b", "", "u*"].map { name in
            rules.fieldsLost(toNew: try Self.rule(name, [.quota: "50GB"])).map {
                "\($0.name.text) \($0.flags)"
            }
        }
        let tenant = "user-* -replication=001"
        let all = "* -disk=ssd"
        #expect(lost == [tenant, tenant, nil, all, all])
    }

    @Test func theTableRefusesRulesBeyondItsLimitsButStillChangesThem() throws {
        var catalog = Catalog()
        func add(_ name: String) throws -> CatalogOutcome {
            catalog.apply(Self.adding(try Self.rule(name, [.quota: "1GB"])))
        }
        for number in 0..<RuleTable.patternLimit { _ = try add("\(number)*") }
        #expect(try add("more*") == .full)
        for number in RuleTable.patternLimit..<RuleTable.limit { _ = try add("\(number)") }
        #expect(try add("more") == .full && catalog.rules.count == RuleTable.limit)
        #expect(
            catalog.apply(
                .replaceRule(catalog.rules["0*"], with: try Self.rule("0*", [.quota: "2GB"])))
                == .applied)
    }

    @Test func aRequestOverridesEachDefaultSeparately() throws {
        let rule = try Self.rule("a", [.replication: "001", .ttl: "3d", .disk: "ssd"])
        func key(_ replication: String, _ ttl: String, _ disk: String) throws -> String {
            let request = try RequestedLayout(
                collection: "a", replication: replication, ttl: ttl, diskType: disk)
            return "\(request.key(under: rule, default: ReplicaPlacement(stored: 10)))"
        }
        #expect(try key("", "", "") == "{collection:a replication:001 ttl:3d disk:ssd}")
        #expect(try key("000", "", "") == "{collection:a replication:000 ttl:3d disk:ssd}")
        #expect(try key("", "0", "hdd") == "{collection:a replication:001 ttl: disk:hdd}")
    }

    @Test func aReplicationMustFitTheDiskTypeThatUploadsGet() async throws {
        try await withMasters { masters in
            let servers = ["a:1": "", "b:1": "ssd", "c:1": "ssd"].map {
                FakeServer($0, slots: [$1: 8])
            }
            for server in servers { try await masters.cores[0].report(server.report, from: server) }
            for (fields, status) in [
                ("replication=001", 406), ("replication=001&disk=ssd", 200), ("disk=none", 406),
                ("clear=true", 200),
            ] {
                let reply = try await http(
                    masters.ports[0], "POST", "/col/rule?collection=c&\(fields)")
                #expect(reply.status == status, "\(fields): \(reply.body)")
            }
        }
    }

    @Test func theQuotaCountsLiveBytesOnceAndFollowsDeletesAndOutages() async throws {
        try await withMasters { masters in
            let core = masters.cores[0]
            let port = masters.ports[1]
            let servers = ["a:1", "b:1"].map { FakeServer($0) }
            func report(deleted: UInt64) async throws {
                for server in servers {
                    server.add(
                        VolumeInfo(
                            id: 3, collection: "c", replication: ReplicaPlacement(stored: 1),
                            size: 5000, fileCount: 9, deletedByteCount: deleted))
                    try await core.report(server.report, from: server)
                }
            }
            func expect(
                _ method: String, _ path: String, _ status: Int, _ text: String, line: Int = #line
            ) async throws {
                let reply = try await http(port, method, path)
                #expect(
                    reply.status == status && reply.body.contains(text),
                    "line \(line): \(reply.body)")
            }
            try await report(deleted: 0)
            try await expect(
                "POST", "/col/rule?collection=c&quota=5kB&dryRun=true", 200, #""overQuota":true"#)
            try await expect("POST", "/col/rule?collection=c&qouta=5kB", 400, "qouta")
            try await expect(
                "POST", "/col/rule?collection=c&disk=nvme", 406, "no volume server with")
            try await expect(
                "POST", "/col/rule?collection=c&quota=5kB&replication=001", 200, #""bytes":5000"#)
            try await expect("GET", "/dir/assign?collection=c", 406, #""cause":"quota""#)
            try await report(deleted: 1)
            try await expect("GET", "/dir/assign?collection=c", 200, #""fid":"3,"#)
            try await expect("GET", "/col/rules?collection=c", 200, #""bytes":4999"#)
            core.topology.checkInvariants()
            for server in servers { core.disconnected(server.id) }
            try await expect("GET", "/col/rules", 200, #""collections":[]"#)
        }
    }

    @Test func aQuotaLimitsTheVolumesOfOneGrowth() {
        let counts = [nil, 0, 1, 2999, 3000].map { GrowthRule.volumes(toHold: $0, each: 1000) }
        #expect(counts == [.max, 1, 1, 2, 3])
    }
}
