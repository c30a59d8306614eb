import ClusterCommands
import ClusterClient
import CommandSupport
import Flags
import FoundationEssentials
import Glibc
import Images
import Log
import Platform

/// The `weed` command: the servers, and their tools.
package enum Weed {
    /// The root of the command tree.
    static let command = Command(
        "weed", "A storage engine on LMDB, with masters that fail over by Raft and an S3 server.",
        details: """
            Volume servers append files to large data files, and index them in LMDB. Masters place \
            those files, and keep their Raft log in LMDB too. Both have the API of SeaweedFS.

              weed master -mdir=./master                  a master; more join with -peers
              weed volume -dir=./data -mserver=host:9333  a volume server
              weed server -dir=./data -s3                 both, with an S3 server
              weed index list -dir=./data                 what the engine has stored

            Write flags as -name=value, -name value or --name=value, and switches as -name, \
            -name=false or -name false. `weed help <command>` lists the flags of a command.

            Flags not on the command line are read from the environment (WEED_PORT for -port), \
            then from the -options file. `weed scaffold` prints such a file, and `weed config` \
            shows the effective configuration. Without -master or -options, commands take the \
            addresses of the masters from /etc/weed/cluster.toml or /etc/weed/weed.toml.

            Every command takes -config_dir=DIR, the first directory to search for security.toml. \
            Commands that change data take -dryRun.
            """,
        commands: CommandSet.all,
        absent: [
            "filer": "the filer is not supported; \(filerAdvice)",
            "mount": "mounting is not supported; \(filerAdvice)",
            "health": "use `weed status`",
            "member": "use `weed raft` to list, add or remove masters",
            "node": "`weed status` lists the servers, and `weed drain` empties one",
            "snapshot": "use `weed backup` and `weed restore`",
            "ls":
                "use `weed bucket list`, `weed collection list`, `weed volume list` or `weed volume files`",
            "cp": "use `weed upload` and `weed download`",
            "sync": "use `weed upload -dir -list` and `weed download -dir -list`",
            "fsck": "use `weed volume verify -all`",
            "quota": "use `weed bucket set -quota=<size>`, or `weed collection set` for files",
            "user": "use `weed key`",
            "mb": "use `weed bucket create`",
            "sign": tokenAdvice,
            "url": "`weed stat` names a file's servers; \(tokenAdvice)",
            "rm": "use `weed delete`",
            "shell":
                "use `weed cluster`, `weed volume`, `weed collection` and `weed drain`; the "
                + "SeaweedFS shell also works with these servers",
        ]
    ).accepting(ClusterCommandSet.synonyms)

    private static let tokenAdvice =
        "the master signs tokens at /dir/assign and /dir/lookup, see \"Use TLS and tokens\" in docs/using.md"
    private static let filerAdvice = "SeaweedFS's own runs on weed, see docs/operations/filer.md"

    /// Runs the command line and exits.
    ///
    /// The exit code is 0 on success, 1 on failure, 2 for a usage error, and 78 if the
    /// configuration or the state on disk must be fixed first.
    package static func main() {
        let arguments = ProcessSetup.arguments
        if arguments == [ImageWorker.argument] { Glibc.exit(ImageWorker.run()) }
        if let path = ProcessSetup.ownDisk { DiskServer.attach(path) }
        Terminal.prepare()
        ProcessSetup.prepare()
        ProcessSetup.prepareHeap()
        Glibc.exit(run(arguments))
    }

    /// The value of an environment variable; `nil` when it is not set.
    @Sendable static func variable(_ name: String) -> String? {
        unsafe getenv(name).map { unsafe String(cString: $0) }
    }

    /// Returns the home directory of a user, or of the current user for an empty name.
    @Sendable static func home(of user: String) -> String? {
        if user.isEmpty, let home = variable("HOME"), !home.isEmpty { return home }
        let entry = unsafe user.isEmpty ? getpwuid(getuid()) : getpwnam(user)
        guard let directory = unsafe entry?.pointee.pw_dir else { return nil }
        return unsafe String(cString: directory)
    }

    /// Parses a command line, taking unset flags from the environment and the `-options` file.
    static func read(_ arguments: [String], as command: Command = Weed.command) throws
        -> Command.Request
    {
        var arguments = arguments
        if ["--version", "-version"].contains(arguments.first) { arguments[0] = "version" }
        if arguments == ["config"], InstalledService.exists { arguments.append("service") }
        return try command.read(
            SecurityFile.configDirectory(in: arguments).rest, columns: Terminal.columns,
            sources: FlagSources(
                variable: variable,
                text: { try SettingsText.read($0) },
                names: { settings }, home: home, holdsStore: StoreFiles.holdsData,
                exists: { FileManager.default.fileExists(atPath: $0) },
                shared: CommandSet.servers,
                machineDefault: { $0 == "master" ? try InstalledService.masters() : nil }))
    }

    /// The names of the `WEED_*` environment variables that are expected to set a flag.
    ///
    /// This excludes security settings, and the variables that Kubernetes defines for a service
    /// named `weed`.
    private static var settings: [String] {
        ProcessInfo.processInfo.environment.keys.filter { name in
            name.hasPrefix("WEED_") && !name.contains("_SERVICE_") && !name.contains("_PORT_")
                && !SecurityFile.knows(name)
        }
    }

    /// Reads and runs one command line; returns the exit code.
    static func run(_ arguments: [String]) -> CInt {
        if arguments.first == CompletionCommand.query {
            CompletionCommand.printCandidates(for: Array(arguments.dropFirst()))
            return 0
        }
        TLSSetup.prepareCommand()
        do {
            switch try read(arguments) {
            case .manual(let text): Terminal.out(text)
            case .help(let text):
                Terminal.error(text)
                return 2
            case .run(let task, let notes):
                if let server = task as? any ServerRunnable {
                    if server.process.isLogJSON { Terminal.writeJSON() }
                    ProcessSetup.prepareServer()
                }
                if !(task is VersionCommand) { try ProcessSetup.checkLibraries() }
                for note in notes where ProcessSetup.ownDisk == nil {
                    Terminal.error("weed: \(note)", .warning)
                }
                if let server = task as? any ServerRunnable { try TLSSetup.startServer(server) }
                defer { BucketNameHint.print(for: arguments) }
                try Omissions.checking(task.run)
            }
            if Terminal.isPipeClosed { return 1 }
            if let failure = Terminal.outputFailure { throw failure }
            return 0
        } catch let failure as CommandFailure {
            for flaw in TLSSetup.commandFlaws { Terminal.error("weed: warning: \(flaw)", .warning) }
            Terminal.error("weed: \(failure.description)", .error)
            return failure.exitCode
        } catch {
            Terminal.error("weed: \(error)\n\(command.usage(arguments))", .error)
            return 2
        }
    }
}
