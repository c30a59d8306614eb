import Allocation
import CatalogSupport
import FoundationEssentials
import Model
import Raft
import RaftLog
import ReplicaControl
import TestSupport
import Testing

@testable import Master

@Suite("The catalog in the masters' state") struct CatalogStorageTests {
    private typealias VolumeRow = Allocation.VolumeRow

    private static func row(_ id: VolumeID, _ directories: [String]) -> VolumeRow {
        VolumeRow(
            VolumeInfo(id: id), stage: .established, mode: .epochs,
            members: directories.map { DirectoryID($0) })
    }

    private static func randomRow(_ id: VolumeID, _ random: inout Seed) -> VolumeRow {
        let replicas = (0..<random.next() % 5).map { _ in
            CatalogReplica(
                DirectoryID(bits: random.next()),
                CatalogReplica.Role.allCases[Int(random.next() % 5)])
        }
        let replication = ReplicaPlacement(stored: UInt8(random.next() % 256))
        let stage = VolumeRow.Stage.allCases[Int(random.next() % 5)]
        let mode = VolumeMode.allCases[Int(random.next() % 3)]
        let epoch = random.next() >> (random.next() % 64)
        var row = VolumeRow(
            id: id, replication: replication, stage: stage, mode: mode, epoch: epoch,
            memberEpoch: random.next(), isResizing: random.next().isMultiple(of: 2),
            hasDiverged: random.next().isMultiple(of: 2), replicas: replicas)
        row.collection = ["", "é", String(repeating: "c", count: 200)][Int(random.next() % 3)]
        row.diskType = random.next() % 2 == 0 ? "" : "ssd"
        row.ttl = TimeToLive(stored: UInt8(random.next() % 256), UInt8(random.next() % 7))
        guard id.isMultiple(of: 2) else { return row }
        for _ in 0..<random.next() % 3 {
            row.encodings.list(.sample(random.next() | 1), isReady: random.next() % 2 == 0)
        }
        row.encodings.retire((0..<random.next() % 3).map { _ in random.next() })
        row.encodings.plainReplication = random.next() % 2 == 0 ? nil : row.replication
        row.encodings.domain = FailureDomain.allCases[Int(random.next() % 3)]
        row.encodings.wasConverted = random.next() % 2 == 0
        row.encodings.decodedAt = random.next() % 2 == 0 ? nil : random.next()
        return row
    }

    @Test func aRecoveryForgetsRetiredEncodings() throws {
        var state = MasterState()
        var row = Self.row(1, ["a"])
        row.encodings.retired = [5]
        _ = state.apply(.enableCatalog(authority: 7))
        _ = state.apply(.changeCatalog([.put(row)]))
        // The retirement may never have been committed.
        _ = state.apply(.enableCatalog(authority: 8))
        #expect(state.catalog[1]?.encodings.isEmpty == true)
    }

    @Test(arguments: StateFormat.allCases)
    func itActsLikeADictionaryThroughCommandsAndSnapshots(_ format: StateFormat) throws {
        var random = Seed("catalog")
        var state = MasterState()
        _ = state.apply(.raiseFormat(format))
        _ = state.apply(.enableCatalog(authority: 7))
        var rows: [VolumeID: VolumeRow] = [:]
        var directories: [DirectoryID: DirectoryRow] = [:]
        for step in 0..<3000 {
            let id = [0, 230, VolumeID.max - 59][step % 3] + VolumeID(random.next() % 60)
            let revision = (rows[id]?.revision ?? 0) + (random.next() % 8 == 0 ? 1 : 0)
            var expected = CatalogOutcome.applied
            let change: CatalogChange
            switch random.next() % 6 {
            case 0:
                change = .drop(id, revision: revision)
                if rows[id]?.revision == revision { rows[id] = nil } else { expected = .conflict }
            case 1:
                var row = DirectoryRow(name: "d\(id)", serverID: "s", url: "h:\(step)")
                if step % 3 == 0 { row.unconvertedVolumes = [id, .max] }
                if step % 2 == 0 {
                    row.publicURL = "p:\(step)"
                    row.grpcPort = UInt16(step)
                }
                row.path = "/é"
                row.dataCenter = "dc"
                row.rack = "r"
                row.lastSeen = random.next()
                change = .putDirectory(row)
                directories[row.id] = row
            case 2:
                change = .dropDirectory(DirectoryID("d\(id)"))
                directories[DirectoryID("d\(id)")] = nil
            default:
                var row = Self.randomRow(id, &random)
                row.revision = revision
                change = .put(row)
                row.revision += 1
                if (rows[id]?.revision ?? 0) == revision {
                    rows[id] = row
                } else {
                    expected = .conflict
                }
            }
            let command = MasterCommand.changeCatalog([change])
            #expect(try MasterCommand(decoding: state.encode(command)) == command)
            #expect(state.apply(command) == .catalogChanged([expected]))
            #expect(state.catalog[id] == rows[id])
            guard step % 100 == 99 else { continue }
            #expect(try MasterState(decoding: state.encoded, pages: state.pages) == state)
            let sorted = rows.values.sorted { $0.id < $1.id }
            #expect(state.catalog.rows() == sorted && state.catalog.volumeCount == rows.count)
            #expect(
                state.catalog.rows(from: id, limit: 9)
                    == Array(sorted.drop { $0.id < id }.prefix(9)))
            #expect(
                state.catalog.replicaCount
                    == sorted.flatMap(\.replicas).count { $0.role != .retired })
            #expect(state.catalog.directories == directories)
        }
    }

    @Test func whileItIsOffTheStateIsTheFirstReleases() {
        var state = MasterState()
        #expect(state.apply(.changeCatalog([.put(Self.row(1, ["a"]))])) == .refused(.catalogOff))
        #expect(state.apply(.enableCatalog(authority: 0)) == .refused(.catalogOff))
        #expect(state == MasterState() && state.encoded.first == 1 && state.pages.isEmpty)
        _ = state.apply(.setLegacyMembers(1, [DirectoryID("a")]))
        #expect(state.encoded.first == 2)
    }

    @Test func aNewAuthorityVoidsWhatMayBeOutOfDate() throws {
        var kept = Self.row(1, ["a", "b"])
        var deleted = Self.row(999, ["a"])
        kept.force(.redundant, for: DirectoryID("c"))
        deleted.force(.deleted)
        var state = MasterState()
        _ = state.apply(.enableCatalog(authority: 7))
        _ = state.apply(.changeCatalog([.put(kept), .put(deleted)]))
        let before = state
        #expect(state.apply(.enableCatalog(authority: 7)) == .catalogEnabled && state == before)
        _ = state.apply(.enableCatalog(authority: 8))
        var expected = VolumeRow(
            VolumeInfo(id: 1), stage: .adopting, mode: .compatibility, members: kept.members)
        expected.revision = 2
        #expect(state.catalog.rows() == [expected] && state.catalog.replicaCount == 2)
        #expect(try MasterState(decoding: state.encoded, pages: state.pages) == state)
    }

    @Test func batchesKeepTheOrderAndFitIntoAnEntry() {
        let changes = (1...9000).map { CatalogChange.put(Self.row($0, ["a", "b", "c"])) }
        let batches = CatalogChange.batches(changes)
        #expect(batches.count > 1 && batches.flatMap(\.self) == changes)
        for batch in batches {
            #expect(
                MasterCommand.changeCatalog(batch).encoded.count <= CatalogChange.batchBytes + 6)
        }
    }

    @Test(arguments: StateFormat.allCases)
    func damagedPagesAreAnErrorOrRowsThatCanBeRead(_ format: StateFormat) throws {
        var random = Seed("pages")
        var state = MasterState()
        _ = state.apply(.raiseFormat(format))
        _ = state.apply(.enableCatalog(authority: 7))
        _ = state.apply(.changeCatalog((1...4).map { .put(Self.randomRow($0, &random)) }))
        let page = try #require(state.pages[0])
        #expect(throws: MasterCodingError.self) {
            try MasterState(decoding: state.encoded, pages: [1: page])
        }
        for _ in 0..<3000 {
            var bytes = page
            bytes[Int(random.next() % UInt64(bytes.count))] = UInt8(random.next() % 256)
            guard let read = try? MasterState(decoding: state.encoded, pages: [0: bytes]) else {
                continue
            }
            #expect(read.catalog.rows().count == read.catalog.volumeCount)
        }
    }

    // MARK: The fixture; see its README

    private func unpack() throws -> TemporaryDirectory {
        let root = try TemporaryDirectory("catalog")
        let archive = Repository.fixtures + "/catalog/master.tar.gz"
        let tar = try ChildProcess(
            "/usr/bin/env", ["tar", "-xzf", archive, "-C", root.path],
            environment: ["PATH=/usr/bin:/bin"], output: root.file("tar.log"))
        try #require(tar.waitForExit(seconds: 60) == .code(0))
        return root
    }

    private func stored(_ root: TemporaryDirectory) throws -> StoredState {
        try StoredState(try #require(try RaftOffline.status(root.file("raft")).log).image)
    }

    @Test func theFixtureOpensWhole() throws {
        let stored = try stored(try unpack())
        #expect(stored.catalogSummary == "on: 600 volumes, 1201 replicas, 1 directory")
        let catalog = stored.state.catalog
        #expect(catalog.authority == 0x0123_4567_89ab_cdef)
        var expected = Self.row(300, ["a", "b"])
        expected.revision = 1
        #expect(catalog[300] == expected && catalog[2] == nil)
        let roles: [(String, CatalogReplica.Role)] = [
            ("a", .member), ("b", .member), ("c", .joining), ("d", .retired),
        ]
        expected = VolumeRow(
            id: 70_000, collection: "photos", replication: try .init(parsing: "010"),
            ttl: try .init(parsing: "3d"), diskType: "ssd", stage: .established, mode: .epochs,
            epoch: 500, memberEpoch: 499, isResizing: true,
            replicas: roles.map { CatalogReplica(DirectoryID($0), $1) })
        expected.revision = 1
        #expect(catalog[70_000] == expected)
        var directory = DirectoryRow(name: "a", serverID: "s", url: "10.0.0.5:8080")
        directory.path = "/data"
        directory.dataCenter = "dc1"
        directory.rack = "rack1"
        directory.lastSeen = 1_800_000_000
        #expect(catalog.directories == [directory.id: directory])
    }

    @Test func theFixtureWithEncodingsIsReadAndWritten() throws {
        func file(_ name: String) throws -> [UInt8] {
            Array(
                try Data(
                    contentsOf: URL(filePath: Repository.fixtures + "/catalog/encodings/" + name)))
        }
        let command = try MasterCommand(decoding: try file("entry"))
        var state = MasterState()
        #expect(try state.encode(command)[2...] == file("entry")[2...])
        _ = state.apply(.enableCatalog(authority: 7))
        _ = state.apply(command)
        #expect(try MasterState(decoding: file("state"), pages: [0: file("page")]) == state)
        var expected = VolumeEncodings()
        expected.list(.sample(0xA1), isReady: true)
        expected.list(
            Encoding(id: 0xB2, kind: .seaweedFS, ratio: .standard, startedAt: 6), isReady: false)
        expected.retired = [300]
        expected.domain = .rack
        expected.wasConverted = true
        expected.plainReplication = ReplicaPlacement(stored: 1)
        #expect(state.catalog[3]?.encodings == expected)
    }

    private static func old(_ command: MasterCommand) -> [UInt8] { MasterState().encode(command) }

    @Test func theTimeOfADecodeKeepsItsFormat() throws {
        var row = Self.row(3, [])
        row.encodings.decodedAt = 300
        let command = MasterCommand.changeCatalog([.put(row)])
        // The row ends with the flags, the failure domain, the time and two empty lists.
        #expect(Self.old(command).suffix(6) == [4, 0, 0xAC, 0x02, 0, 0])
        #expect(try MasterCommand(decoding: Self.old(command)) == command)
    }

    @Test func unconvertedVolumesAreStoredWithinTheServerID() throws {
        var row = DirectoryRow(name: "a", serverID: "s", url: "h:1")
        row.unconvertedVolumes = [3, 40]
        let older = DirectoryRow(name: "a", serverID: "s\u{0}3\u{0}40", url: "h:1")
        let command = MasterCommand.changeCatalog([.putDirectory(row)])
        #expect(Self.old(command) == Self.old(MasterCommand.changeCatalog([.putDirectory(older)])))
        #expect(try MasterCommand(decoding: Self.old(command)) == command)
    }

    @Test func theTimeOfAReplacementIsStoredWithinTheServerID() throws {
        var row = DirectoryRow(name: "a", serverID: "s", url: "h:1")
        row.unconvertedVolumes = [3]
        row.replacedAt = 77
        let older = DirectoryRow(name: "a", serverID: "s\u{0}3\u{0}r77", url: "h:1")
        let command = MasterCommand.changeCatalog([.putDirectory(row)])
        #expect(Self.old(command) == Self.old(MasterCommand.changeCatalog([.putDirectory(older)])))
        #expect(try MasterCommand(decoding: Self.old(command)) == command)
    }

    @Test func aResumptionIsStoredAsRetiredReplicas() throws {
        let stored: [UInt64] = [
            0x9E37_79B9_7F4A_7C11, 0x3C6E_F372_FE94_F826, 0xDAA6_6D2C_7DDF_749E,
            0x78DD_E6E5_FD29_E260, 0x1715_609F_7C74_6C6C, 0x5253_0103_97AE_D4FE,
        ]
        func row(retired: [UInt64]) -> VolumeRow {
            let member = CatalogReplica(DirectoryID(bits: 0xA), .member)
            return VolumeRow(
                id: 3, stage: .established, mode: .epochs,
                replicas: [member] + retired.map { CatalogReplica(DirectoryID(bits: $0), .retired) }
            )
        }
        var resumed = row(retired: [0xB])
        resumed.resumption = Resumption(late: [DirectoryID(bits: 0xC)], epoch: 4, dataFiles: [0xA1])
        resumed.resumption?.digest = .init(sum: 0x1234, files: 5)
        let command = MasterCommand.changeCatalog([.put(resumed)])
        #expect(
            Self.old(command)
                == Self.old(MasterCommand.changeCatalog([.put(row(retired: [0xB] + stored))])))
        #expect(try MasterCommand(decoding: Self.old(command)) == command)
        // A release without resumptions may have dropped the oldest entries, or added one.
        let edits: [[UInt64]] = [[0xB] + stored[1...], Array(stored[3...]), stored + [0xB]]
        for retired in edits {
            let edited = MasterCommand.changeCatalog([.put(row(retired: retired))])
            #expect(try MasterCommand(decoding: Self.old(edited)) == edited)
        }
    }

    @Test func aRecoveryKeepsRowsAndDrains() throws {
        let root = try unpack()
        let before = try stored(root)
        #expect(before.state.legacyMembership.members.count == 1)
        let members = try #require(try RaftOffline.status(root.file("raft")).log).membership
        _ = try RaftOffline.recover(
            root.file("raft"), keep: members.voters,
            commands: RescueMargins.recovery + before.drainCommands)
        let after = try stored(root).state
        #expect(after.catalog == before.state.catalog)
        #expect(after.drains == [DirectoryID("server s")])
        #expect(after.legacyMembership == LegacyMembership() && after.format == .positional)
    }
}
