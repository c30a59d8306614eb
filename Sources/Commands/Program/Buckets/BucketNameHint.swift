import AdminClient
import Backup
import ClusterClient
import CommandSupport
import Dispatch
import Flags
import Locks
import Model
import Needles

/// Tells the user of any command that what they gave as a collection is the name of a bucket.
///
/// The hint reads the command line by itself, so that no command with `-collection` can lack it.
struct BucketNameHint: Runnable, Sendable {
    /// The longest time by which the hint delays a command.
    private static let timeout = DispatchTimeInterval.seconds(2)
    private static let offlineCommands: Set = ["compact", "compare", "fix", "index"]

    private let names: [BucketName]
    private let directories: [String]
    /// The value is `nil` for a command that must not reach a cluster.
    private let masters: MasterList?

    /// Prints the hint for a command line, if it needs one.
    static func print(for arguments: [String]) {
        guard arguments.contains(where: { $0.lowercased().contains("collection") }) else { return }
        let found = Mutex<Self?>(nil)
        let reader = Command("weed", "") { flags in
            let hint = Self(flags)
            found.withLock { $0 = hint }
            return hint
        }
        // The reader rejects the command's other flags, but only after it has read its own.
        _ = try? Weed.read(arguments, as: reader)
        found.withLock { $0 }?.run()
    }

    private init(_ flags: FlagReader) {
        let collection = flags.commandLineOnly { $0.optional("collection", as: String.self, "") }
        let directory = flags.path("dir", isList: true, "") ?? "."
        let cluster = MasterList(flags)
        let words = flags.arguments("words", isRequired: false, "")
        // `weed collection set` refuses a bucket's name by itself.
        let isNamed = words.first == "collection" && words.dropFirst().first != "set"
        let given = isNamed ? Array(words.dropFirst(2)) : collection.map { [$0] } ?? []
        names = given.compactMap { BucketName($0) }
        let command = words.first ?? ""
        let readsBackup = command == "backup" && words.contains { ["list", "verify"].contains($0) }
        let isOffline =
            Self.offlineCommands.contains(command) || readsBackup || words.contains("restore")
            || (command == "export" && !flags.commandLineFlags.contains("master"))
        masters = isOffline ? nil : cluster
        directories = isOffline ? ([directory] + words.dropFirst()).flatMap(CommaList.items) : []
    }

    func run() {
        guard !names.isEmpty else { return }
        let found = Mutex<[BucketName]>([])
        let done = DispatchSemaphore(value: 0)
        DispatchQueue.global().async {
            let buckets = names.filter(exists)
            found.withLock { $0 = buckets }
            done.signal()
        }
        _ = done.wait(timeout: .now() + Self.timeout)
        for bucket in found.withLock({ $0 }) {
            Terminal.error(
                "weed: \(bucket) is a bucket, whose collection is \(bucket.dataCollection): to select "
                    + "it, give that name, or use `weed bucket`")
        }
    }

    private func exists(_ bucket: BucketName) -> Bool {
        let collections = [bucket.namesCollection, bucket.dataCollection]
        guard let masters else {
            return directories.contains { path in
                let names =
                    ((try? VolumeContents.volumes(in: path)) ?? [])
                    + BackupDirectory(path, console: .terminal).savedVolumes
                return names.contains { collections.contains($0.collection) }
            }
        }
        let volumes = try? AdminSession.with(masters) { cluster async throws(CommandFailure) in
            try await cluster.volumes(collection: bucket.namesCollection)
        }
        return volumes?.isEmpty == false
    }
}
