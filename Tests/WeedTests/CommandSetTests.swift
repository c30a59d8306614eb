import Flags
import TestSupport
import Testing

@testable import ClusterCommands
@testable import CommandSupport
@testable import Program
@testable import StorageCommands

@Suite struct CommandSetTests {
    private func words(_ line: String) -> [String] {
        line.split(separator: " ", omittingEmptySubsequences: false).map(String.init)
    }

    private func read<Task>(_ type: Task.Type, _ line: String, _ variables: [String: String] = [:])
        throws -> Task
    {
        let sources = FlagSources(variable: { variables[$0] }, text: { _ in "" })
        guard case .run(let task, _) = try Weed.command.read(words(line), sources: sources) else {
            throw UsageError("it asks for help")
        }
        return try #require(task as? Task)
    }

    @Test func `every command and flag of the last release is accepted`() throws {
        let bytes = try #require(Files.read(Repository.fixtures + "/commands-0.7.0.txt"))
        let lines = String(decoding: bytes, as: UTF8.self).split(separator: "\n").dropFirst()
        #expect(lines.count == 110)
        for line in lines { #expect(Line.message(words("\(line) -h")) == "accepted") }
    }

    @Test(arguments: [
        "volume list", "volume files", "volume verify", "volume mark -readonly", "volume vacuum",
        "volume replication 001", "volume move", "volume repair", "volume merge", "volume accept",
        "volume forget", "volume delete", "jobs", "backup", "backup list", "backup verify",
        "restore", "volume encode", "volume decode",
        "export", "compare a:1 b:1", "compact", "fix", "index stats", "index list", "index verify",
        "index export", "index get 1",
    ])
    func `volumes are selected in the same way`(command: String) {
        for selection in ["3 5-7", "-volumeId=3,5-7", "-volumeId 3", "-collection=a 3"] {
            #expect(Line.message(words("\(command) \(selection)")) == "accepted")
        }
        for selection in ["7-3", "-volumeId=", "-volumeId=3,", "-volumeId=3,0163703712"] {
            #expect(Line.message(words("\(command) \(selection)")) != "accepted", "\(selection)")
        }
    }

    @Test(
        arguments: [
            "delete -yes", "forget", "accept", "merge -yes -force", "encode -force",
            "decode -force",
        ], ["a", ""])
    func `a command that gives up data needs ids`(command: String, collection: String) {
        let message = Line.message(words("volume \(command) -collection=\(collection)"))
        #expect(message.hasPrefix("name the volumes by id"))
    }

    @Test(arguments: [
        "volume -dryRun delete 3", "-dryrun volume -yes true -node a:1 delete 3",
        "volume -collection list -options a --dry-run delete 3", "backup -dryRun restore",
        "backup -dryRun true", "backup -dryRun 3",
    ])
    func `flags may precede a subcommand`(line: String) throws { _ = try read(DryRun.self, line) }

    @Test func `variables for other commands do not set the added flags`() throws {
        let variables = [
            "WEED_VOLUMEID": "9", "WEED_COLLECTION": "a", "WEED_GARBAGETHRESHOLD": "1",
            "WEED_FORCE": "true",
        ]
        #expect(try !read(VolumeAdmin.Coding.self, "volume decode 3", variables).isForced)
        #expect(throws: UsageError.self) {
            try read(VolumeAdmin.Delete.self, "volume delete -yes", variables)
        }
        let vacuum = try read(VolumeAdmin.Vacuum.self, "volume vacuum", variables)
        #expect(try vacuum.numbers.ids().isEmpty && vacuum.garbage == 0.3)
        #expect(try read(CompactCommand.self, "compact", variables).selection.ids == [9])
        #expect(try read(CompactCommand.self, "compact 3-4", variables).selection.ids == [3, 4])
    }

    @Test(arguments: [["WEED_DRYRUN": "true"], ["WEED_OPTIONS": "a.conf"]])
    func `an inherited dry run neither skips a backup nor allows a deletion`(
        variables: [String: String]
    ) throws {
        let sources = FlagSources(variable: { variables[$0] }, text: { _ in "dryRun=true" })
        guard case .run(let task, let notes) = try Weed.command.read(["backup"], sources: sources)
        else { throw UsageError("it asks for help") }
        #expect(task is BackupCommand && notes.joined().contains("is ignored here"))
        let error = #expect(throws: UsageError.self) {
            try Weed.command.read(words("volume delete -yes 3"), sources: sources)
        }
        #expect(error?.message.contains("-dryRun is set by") == true)
    }

    @Test func `the command line overrides an inherited dry run`() throws {
        let variables = ["WEED_DRYRUN": "true"]
        _ = try read(DryRun.self, "volume delete -dryRun 3", variables)
        _ = try read(VolumeAdmin.Delete.self, "volume delete -dryRun=false 3", variables)
        #expect(try read(UndeleteCommand.self, "undelete 3,01637037d6", variables).isDryRun)
    }

    @Test func `aliases reach the same commands and flags`() throws {
        _ = try read(ClusterCommand.Status.self, "status -server=a:1")
        _ = try read(DryRun.self, "backup restore --dry-run")
        #expect(try read(BackupInspection.self, "backup -dir verify list").isListing)
        #expect(try read(VolumeAdmin.Jobs.self, "-master a:1 volume jobs -stop=4").stop == 4)
        #expect(try read(DrainCommand.self, "cluster drain -timeout=5").timeout == 5)
        #expect(try read(CompactCommand.self, "compact -limitMBps=5 1").megabytesPerSecond == 5)
        #expect(try read(VolumeAdmin.Vacuum.self, "volume vacuum -garbageThreshold=0").garbage == 0)
    }

    @Test(arguments: [
        ("stauts", "\"status\""), ("volume lsit -state=full", "\"list\""),
        ("raft remvoe", "\"remove\""),
        ("backup -dir=a verfy", "\"verify\""), ("vacuum", "\"volume vacuum\""),
        ("vol", "\"volume\""),
        ("volume.list", "\"volume list\""), ("drain -timout=1", "-timeout"),
        ("drain -dry", "-dryRun"),
    ])
    func `a typo gets a suggestion`(line: String, suggestion: String) {
        #expect(Line.message(words(line)).hasSuffix("did you mean \(suggestion)?"))
    }

    @Test(arguments: [
        ("sta", "stat status"), ("help volume li", "list"), ("volume delete 3 -ye", "-yes"),
        ("volume list -master a:1 --sta", "--state"), ("-v=1 raft -master=a:1 tr", "transfer"),
        ("volume list -state=mi", "-state=missing"), ("status -o ", "text json"),
        ("backup -dir ", ""),
        ("backup 3 -fu", "-full"), ("upload -- -d", ""), ("drain -ti", "-timeout"),
    ])
    func `a command line is completed`(line: String, expected: String) {
        let found = Completion(words(line), of: Weed.command).candidates.map(\.word)
        #expect(found.joined(separator: " ") == expected)
    }

    @Test(arguments: [
        ("volume", true, true), ("-v=1 volume", true, true), ("volume -master=a:1", true, false),
        ("volume -mserver=a:1", false, false), ("volume -dir=a", false, false),
        ("volume -options=a.conf", true, false),
    ])
    func `a forgotten subcommand starts no server`(line: String, typed: Bool, scripted: Bool) throws
    {
        let command = try read(VolumeCommand.self, line, ["WEED_MASTER": "a:1", "WEED_PORT": "81"])
        #expect(command.mayLackSubcommand(isInteractive: true) == typed)
        #expect(command.mayLackSubcommand(isInteractive: false) == scripted)
        #expect(
            try !read(VolumeCommand.self, line, ["WEED_DIR": "a"]).mayLackSubcommand(
                isInteractive: true))
    }

    @Test func `a script starts a bare volume server for the default master`() throws {
        let command = try read(VolumeCommand.self, "volume")
        #expect(!command.mayLackSubcommand(isInteractive: false))
        #expect(command.mayLackSubcommand(isInteractive: true))
    }
}
