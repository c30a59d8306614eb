import ClusterClient
import Flags
import Platform
import TestSupport
import Testing

@testable import ClusterCommands
@testable import Program

@Suite struct InstalledServiceTests {
    /// Returns the masters and the warnings of `weed upload` on a machine with these files.
    private func upload(
        _ files: [String: String], _ arguments: [String] = [], variables: [String: String] = [:]
    ) throws -> (masters: String, notes: String) {
        let root = try TemporaryDirectory()
        for (name, text) in files {
            try PosixDisk().makeDirectories(SecurityFile.directory(of: root.file(name)))
            try Files.write(
                Array(text.replacing("ROOT", with: root.path).utf8), to: root.file(name))
        }
        let sources = FlagSources(
            variable: { variables[$0] }, text: { _ in "" },
            machineDefault: { _ in try InstalledService.masters(root: root.path) })
        guard
            case .run(let task, let notes) = try Weed.command.read(
                ["upload", "a"] + arguments, sources: sources)
        else { throw UsageError("it asks for help") }
        let command = try #require(task as? UploadCommand)
        #expect(command.dir == nil && command.uploadOptions == UploadOptions())
        return (command.transfer.master.argument, notes.joined())
    }

    @Test(arguments: [
        ("", "localhost:9333"), ("ip = 'a'\ndir = '/d'\ndataCenter = 'x'\nfuture = 1", "a:9333"),
        ("\u{FEFF}IP = '::1' # own\r\n[master]\r\nport = 7\r\npeers = 'none'", "[::1]:7"),
        ("ip = 'b'\n[master]\npeers = ['a:9333', 'b:9333']", "b:9333,a:9333"),
        ("ip = 'a'\n'ip.bind' = '0.0.0.0'", "localhost:9333"),
    ])
    func `only the addresses are taken`(text: String, masters: String) throws {
        let found = try upload(["weed/weed.toml": text])
        #expect(found.masters == masters && found.notes.isEmpty, "\(found)")
    }

    @Test func `an options file replaces the machine's configuration`() throws {
        let files = ["weed/weed.toml": "master.port = 9444"]
        #expect(try upload(files, ["-options=test.toml"]).masters == "localhost:9333")
        #expect(
            try upload(files, variables: ["WEED_OPTIONS": "a.conf"]).masters == "localhost:9333")
    }

    @Test(arguments: [
        "delete 3,01637037d6", "volume delete -yes 3", "collection delete a", "volume forget 3",
        "volume accept 3", "volume replication 000 3", "volume merge 3", "cluster forget a:1",
    ])
    func `a destructive command names the masters that it found`(line: String) throws {
        let sources = FlagSources(
            variable: { _ in nil }, text: { _ in "" }, machineDefault: { _ in ("a:1", "weed.toml") }
        )
        let words = line.split(separator: " ").map(String.init)
        guard case .run(_, let notes) = try Weed.command.read(words, sources: sources) else {
            throw UsageError("it asks for help")
        }
        #expect(notes == ["using -master=a:1 from weed.toml"])
    }

    @Test func `each source overrides the one before`() throws {
        #expect(try upload([:]).masters == "localhost:9333")
        var files = ["weed/weed.toml": "ip = 'a'", "weed/server.conf": "ip=b\nmaster.port=1"]
        files["default/weed"] = "WEED_OPTIONS=\"ROOT/weed/server.conf\"\nWEED_MASTER_PORT=2"
        #expect(try upload(files).masters == "b:2")
        files["weed/cluster.toml"] = "ip = 'own'\n[volume]\nmaster = ['c:1', 'd:1']"
        #expect(try upload(files).masters == "c:1,d:1")
        #expect(try upload(files, variables: ["WEED_MASTER": "e:1"]).masters == "e:1")
        #expect(
            try upload(files, ["-master=f:1"], variables: ["WEED_MASTER": "e:1"]).masters == "f:1")
    }

    @Test(arguments: [
        ("cluster.toml", "\nip = 'a", "cluster.toml:2"),
        ("cluster.toml", "master.peers = 'a'", "cluster.toml:1"),
        ("cluster.toml", "master.port = 70000", "not a port"),
        ("cluster.toml/x", "", "Is a directory"),
    ])
    func `an unusable file is named, unless it is not needed`(
        name: String, text: String, cause: String
    ) throws {
        let files = ["weed/\(name)": text, "weed/weed.toml": "ip = 'other'"]
        let found = try upload(files)
        #expect(found.masters == "localhost:9333" && found.notes.contains(cause), "\(found)")
        #expect(try upload(files, ["-master=a:1"]).notes.isEmpty)
    }
}
