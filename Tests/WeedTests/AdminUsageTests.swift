import ClusterClient
import Model
import Testing

@testable import ClusterCommands
@testable import CommandSupport
@testable import Program

@Suite("Command line: what is wrong with commands for a cluster") struct AdminUsageTests {
    @Test(arguments: [
        ("volume mark 3", "specify either -readonly or -writable"),
        ("volume mark -readonly -writable 3", "specify either -readonly or -writable"),
        ("volume mark -readonly", "Missing expected argument '<volumes> ...'"),
        ("volume mark -readonly x", "\"x\" is not a volume id or range, such as 3 or 3-7"),
        ("volume mark -readonly 7-3", "\"7-3\" is not a volume id or range, such as 3 or 3-7"),
        ("volume list 1-4294967295", "at most 100000 volumes can be given at once"),
        ("volume verify", "specify volumes or -all"),
        ("volume verify -all 3", "specify volumes or -all"),
        (
            "volume replication 1 3",
            "\"1\" is not a replication setting: use three digits, such as 001"
        ),
        ("volume replication 001", "specify either volumes or -collection, or else -all"),
        ("volume replication -all 001 3", "specify either volumes or -collection, or else -all"),
        (
            "volume replication -all -yes 001",
            "name the volumes or their collection: -yes can lose data"
        ),
        ("volume repair", "specify volumes or -all"),
        ("volume merge -all 3", "specify volumes or -all"),
        ("volume forget", "specify either volumes or -node"),
        ("volume jobs -stop=1 3", "specify either volumes or -stop"),
        ("volume grow -count=0", "-count must be from 1 to 10000"),
        ("volume vacuum -garbage=2", "-garbage must be from 0 to 1"),
        ("volume encode", "specify volumes or -all"),
        ("volume decode -all 3", "specify volumes or -all"),
        ("volume decode -force -all", "name the volumes by id: -force can lose data"),
        ("volume delete -unlistedShards -node=a:1 3", "specify either -node or -unlistedShards"),
        ("volume lst", "unknown command \"lst\"; did you mean \"list\"?"),
    ])
    func wrong(line: String, expected: String) {
        #expect(Line.message(line.split(separator: " ").map(String.init)) == expected)
    }

    @Test(arguments: ["", "4", "4+0", "0+2", "4+2+1", "30+3", "4+-2", "1+9223372036854775807"])
    func `an impossible ratio is refused`(ratio: String) {
        #expect(
            Line.message(["volume", "encode", "-shards=\(ratio)", "3"]).contains("is not a ratio"))
    }

    @Test("numbers of volumes, read and written")
    func numbers() throws {
        let task = try Line.read(
            VolumeAdmin.List.self, ["volume", "list", "9", "3-5", "4-6"])
        #expect(try task.numbers.ids() == [3, 4, 5, 6, 9])
        #expect(([9, 4, 3, 5] as [VolumeID]).ranges == "3-5, 9")
    }
}
