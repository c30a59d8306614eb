import Allocation
import CatalogSupport
import FoundationEssentials
import Model
import ReplicaControl
import TestSupport
import Testing

@testable import Master

/// The fixture `catalog/numbered` has the log and the snapshot that these commands give.
@Suite("The formats of the masters' state") struct StateFormatTests {
    private typealias VolumeRow = Allocation.VolumeRow

    /// A row in which no field has its default value, apart from that of ``choices``.
    private static func volume() throws -> VolumeRow {
        var row = VolumeRow(
            id: 300, collection: "photos", replication: try .init(parsing: "010"),
            ttl: try .init(parsing: "3d"), diskType: "ssd", stage: .established, mode: .epochs,
            epoch: 500, memberEpoch: 499, isResizing: true, hasDiverged: true,
            replicas: [.init(DirectoryID("a"), .member), .init(DirectoryID("b"), .retired)])
        row.resumption = Resumption(late: [DirectoryID("c")], epoch: 4, dataFiles: [0xA1])
        row.resumption?.digest = ReplicaDigest(sum: 0x1234, files: 5)
        row.encodings.list(.sample(0xA1), isReady: true)
        row.encodings.retired = [0xB2]
        row.encodings.resumable = .sample(0xB2)
        row.encodings.plainReplication = .single
        row.encodings.domain = .rack
        row.encodings.wasConverted = true
        row.encodings.decodedAt = 0
        return row
    }

    private static func commands() throws -> [MasterCommand] {
        var directory = DirectoryRow(name: "a", serverID: "s", url: "10.0.0.5:8080")
        directory.publicURL = "files.example:80"
        directory.grpcPort = 18080
        directory.path = "/data"
        directory.dataCenter = "dc1"
        directory.rack = "rack1"
        directory.lastSeen = 1_800_000_000
        directory.replacedAt = 1_800_000_001
        directory.unconvertedVolumes = [3, 40]
        var rules = [CollectionRule(name: "logs*"), CollectionRule(name: "pics")]
        let values = ["000", "3d", "hdd", "300B", "1s", "ssd", "2h", "4+2", "180d", "24"]
        for (field, text) in zip(CollectionRule.Field.allCases, values) {
            try rules[0].set(field, to: text)
        }
        rules[1].encodeAfter = .never
        var site = SiteRecord()
        site.state = try #require(SiteState(words: [9, 1, 3, 2, 77]))
        site.syncedAt = 11
        site.baselineAt = 12
        site.promotedAt = 13
        site.isPlanned = true
        let changes: [CatalogChange] = [
            .put(try volume()), .drop(2, revision: 5), .putDirectory(directory),
            .dropDirectory(DirectoryID("z")), .replaceSite(SiteRecord(), with: site),
        ]
        return [
            .succeed("lost"), .allocateVolumeIDs(count: 300, request: RequestID(high: 1, low: 2)),
            .reserveKeys(count: 1000), .setLegacyMembers(7, [DirectoryID("a")]),
            .expectCopy(8, [DirectoryID("b")]), .enableCatalog(authority: 7),
            .setDrains([DirectoryID("server s")]), .setNote(.backups, Array("{\"a\":1}".utf8)),
            .changeCatalog(
                changes + rules.map { .replaceRule(.init(name: $0.name.text), with: $0) }),
        ]
    }

    private static func state(in format: StateFormat) throws -> MasterState {
        var state = MasterState()
        for command in try commands() + [.raiseFormat(format)] { _ = state.apply(command) }
        return state
    }

    private static func fixture(_ name: String) throws -> [UInt8] {
        Array(
            try Data(contentsOf: URL(filePath: Repository.fixtures + "/catalog/numbered/" + name)))
    }

    @Test func theFixtureIsReadAndWritten() throws {
        let state = try Self.state(in: .numbered)
        try #require(state.pages.count == 4)
        var pages: [UInt64: [UInt8]] = [:]
        for number in state.pages.keys { pages[number] = try Self.fixture("page-\(number)") }
        #expect(try MasterState(decoding: Self.fixture("state"), pages: pages) == state)
        #expect(try state.encoded == Self.fixture("state") && state.pages == pages)
        for (index, command) in try Self.commands().enumerated().suffix(3) {
            #expect(try MasterCommand(decoding: Self.fixture("entry-\(index)")) == command)
        }
    }

    /// Stores a default replication twice, and a volume that keeps one copy.
    private static var choices: MasterCommand {
        let first = ReplicationChoice(ReplicaPlacement(stored: 1), coversExisting: false)
        let second = ReplicationChoice(ReplicaPlacement(stored: 20), coversExisting: true)
        var row = VolumeRow(id: 3, stage: .deleted, mode: .single)
        row.keepsOneCopy = true
        return .changeCatalog([
            .replaceChoice(nil, with: first), .replaceChoice(first, with: second), .put(row),
        ])
    }

    @Test func theFixtureOfChoicesIsReadAndWrittenAndOutlastsARecovery() throws {
        var state = MasterState()
        for command in [.enableCatalog(authority: 7), .raiseFormat(.numbered), Self.choices] {
            _ = state.apply(command)
        }
        let head = try Self.fixture("choices-state")
        let pages: [UInt64: [UInt8]] = [0: try Self.fixture("choices-page-0")]
        #expect(try MasterCommand(decoding: Self.fixture("choices-entry")) == Self.choices)
        #expect(try state.encode(Self.choices) == Self.fixture("choices-entry"))
        #expect(state.encoded == head && state.pages == pages)
        var restored = try MasterState(decoding: head, pages: pages)
        #expect(restored == state && restored.catalog[3]?.keepsOneCopy == true)
        _ = restored.apply(.clearUnverifiable)
        _ = restored.apply(.enableCatalog(authority: 8))
        #expect(restored.catalog.replicationChoice?.setting.description == "020")
    }

    @Test func theOldFormatHoldsNoChoices() throws {
        var state = MasterState()
        _ = state.apply(.enableCatalog(authority: 7))
        #expect(state.apply(Self.choices) == .catalogChanged([.conflict, .conflict, .applied]))
        #expect(try MasterState(decoding: state.encoded, pages: state.pages) == state)
    }

    @Test(arguments: StateFormat.allCases) func everyFieldSurvives(_ format: StateFormat) throws {
        let state = try Self.state(in: format)
        for command in try Self.commands() {
            #expect(try MasterCommand(decoding: state.encode(command)) == command)
        }
        let restored = try MasterState(decoding: state.encoded, pages: state.pages)
        var row = try Self.volume()
        row.revision = 1
        #expect(restored == state && restored.catalog[300] == row)
    }

    @Test func untilTheFormatRisesOnlyTheKindsAndVersionsOfThePreviousReleaseAreWritten() throws {
        let state = try Self.state(in: .positional)
        #expect(try Self.commands().map { state.encode($0)[1] } == [1, 2, 4, 6, 8, 9, 6, 6, 15])
        #expect(state.encoded[0] == 8)
    }

    @Test func theFormatNeverFalls() throws {
        var state = try Self.state(in: .numbered)
        _ = state.apply(.raiseFormat(.positional))
        _ = state.apply(.clearUnverifiable)
        #expect(state.format == .numbered && state.drains.isEmpty && state[.backups].isEmpty)
    }

    @Test func aRowKeepsAFieldThatThisReleaseDoesNotKnow() throws {
        // The page has the volume with id 3, whose field 99 is 5.
        let unknown: [UInt8] = [0x98, 0x06, 5]
        let head = try Self.state(in: .numbered).encoded
        var state = try MasterState(decoding: head, pages: [0: [0x0A, 5, 0x08, 3] + unknown])
        var row = try #require(state.catalog[3])
        row.collection = "renamed"
        _ = state.apply(try MasterCommand(decoding: state.encode(.changeCatalog([.put(row)]))))
        #expect(state.catalog[3]?.collection == "renamed")
        #expect(state.pages[0]?.suffix(3) == unknown[...])
    }

    @Test(.timeLimit(.minutes(1))) func aLeaderRaisesTheFormatOnceNoMasterBlocksIt() async throws {
        let masters = MemoryCluster()
        masters.alter(isAnnounced: false) { $0.upgradeBlockers = ["master m holds it"] }
        let core = try await makeCore(state: masters)
        try await core.setDrained([DirectoryID("server s")], true)
        #expect(masters.state.catalog.isEnabled && masters.state.format == .positional)
        masters.alter(isAnnounced: true) { _ in }
        await settled { masters.state.format == .numbered }
    }
}
