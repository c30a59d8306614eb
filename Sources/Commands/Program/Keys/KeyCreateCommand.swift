import CommandSupport
import Flags
import Gateway
import Log
import Model
import Platform

/// `weed key create`: adds an identity with a new key.
struct KeyCreateCommand: Previewable {
    static let command = Command(
        "create", "Create a key for an application, and print it once.",
        details: """
              weed key create shop -bucket=shop
              weed key create reports -bucket=shop,wiki -readOnly
              weed key create operator -admin

            By default, the key may read, write, delete and list the objects of its buckets. It \
            creates no bucket unless it has -admin; use `weed bucket create` for that.
            """, DryRun.option(KeyCreateCommand.init))

    private let file: KeyFileAccess
    private let cluster: KeyCluster
    private let format: OutputFormat
    private let buckets, named: [String]
    private let prefix, accessKey, secretKey: String?
    private let isReadOnly, isAdmin: Bool
    private let lifetime: PeriodWithUnit?
    private let name: String

    init(_ flags: FlagReader) {
        for (synonym, name) in [
            ("buckets", "bucket"), ("action", "actions"), ("allow", "actions"),
            ("permissions", "actions"), ("read-only", "readOnly"), ("owner", "admin"),
            ("access-key", "accessKey"), ("secret-key", "secretKey"), ("secret", "secretKey"),
        ] { flags.accept(synonym, for: name) }
        flags.accept("read", for: "actions", value: KeyActions.readOnly.joined(separator: ","))
        flags.accept("write", for: "actions", value: "Write")
        flags.redirect(["name", "user"], "write the name without a flag: weed key create <name>")
        flags.redirect(["policy"], "use -bucket with -readOnly, -admin or -actions")
        // A variable that is meant for another command must not widen a key.
        buckets = flags.commandLineOnly {
            $0.values("bucket", "The buckets that the key may use, with commas, or '*' for all.")
        }
        prefix = flags.commandLineOnly {
            $0.optional("prefix", "Only the objects whose names begin with this.")
        }
        isReadOnly = flags.commandLineOnly { $0.isOn("readOnly", "Only read and list objects.") }
        isAdmin = flags.commandLineOnly {
            $0.isOn("admin", "Also create, configure and delete the buckets; without -bucket, all.")
        }
        named = flags.commandLineOnly {
            $0.values("actions", "The actions of the key file, with commas, such as Read,List.")
        }
        lifetime = KeyCommands.lifetime(flags, "Refuse the key after this long, such as 90d.")
        accessKey = flags.commandLineOnly {
            $0.optional("accessKey", "An access key that clients already have. Default: a new one.")
        }
        secretKey = flags.commandLineOnly {
            $0.optional("secretKey", "A secret key that clients already have. Default: a new one.")
        }
        file = KeyFileAccess(flags)
        cluster = KeyCluster(flags)
        format = OutputFormat(flags)
        name = flags.argument("name", "The key's name, such as that of its application.")
    }

    func check() throws {
        guard [isReadOnly, isAdmin, !named.isEmpty].count(where: \.self) <= 1 else {
            throw UsageError("give only one of -readOnly, -admin and -actions")
        }
        // An unset shell variable must not turn a limited key into a wider one.
        guard !(buckets + named).contains(where: { CommaList.items($0).isEmpty }), prefix != ""
        else { throw UsageError("-bucket, -prefix and -actions must not be empty") }
        guard prefix == nil || !buckets.isEmpty else {
            throw UsageError("-prefix requires -bucket")
        }
        guard prefix?.contains(where: { $0 == "*" || $0 == "?" }) != true else {
            throw UsageError("-prefix takes no * or ?; for a pattern, write -bucket='photos/*.jpg'")
        }
        try KeyCommands.check(lifetime: lifetime)
        do {
            _ = try actions()
            _ = try Credential(accessKey: accessKey, secretKey: secretKey)
        } catch {
            throw UsageError("\(error)")
        }
    }

    private func actions() throws -> KeyActions {
        let preset =
            isAdmin ? KeyActions.admin : isReadOnly ? KeyActions.readOnly : KeyActions.usual
        return try KeyActions(
            named.isEmpty ? preset : named.flatMap(CommaList.items),
            on: buckets.flatMap(CommaList.items).map { bucket in
                prefix.map { "\(bucket)/\($0)*" } ?? bucket
            })
    }

    private func create(_ secret: Credential, in path: String, isDryRun: Bool) throws -> ListedKey {
        try KeyFileAccess.change(path, mayBeNew: true, isDryRun: isDryRun) { editor, _ in
            try editor.create(
                name, secret, actions(),
                expiresAt: lifetime.map { KeyCommands.now + Int64($0.seconds) })
        }
    }

    private static func rights(of key: ListedKey) -> String {
        key.actions.joined(separator: ", ") + (key.expiration.map { ", until \($0)" } ?? "")
    }

    func preview(_ preview: Preview) throws {
        let path = try file.path()
        let secret = try Credential(accessKey: accessKey, secretKey: secretKey)
        let key = try create(secret, in: path, isDryRun: true)
        preview.add("key \(name.shellWord)") {
            "would be created in \(path), with \(Self.rights(of: key))"
        }
    }

    func run() throws {
        let path = try file.path()
        let isNew = !PosixDisk().exists(path)
        let secret = try Credential(accessKey: accessKey, secretKey: secretKey)
        let key = try create(secret, in: path, isDryRun: false)
        var notes = ["created key \(name.shellWord) in \(path), with \(Self.rights(of: key))"]
        if isNew {
            notes.append(
                "\(path) is new: start the server with -s3.config=\(path.shellWord), after which "
                    + "it accepts only the keys in that file")
            notes += ServiceUser()?.warnings(about: [path]) ?? []
        }
        KeyCommands.hand(secret, of: key, in: path, as: format, notes: notes)
        for line in MissingBuckets.warnings(for: key, in: path, cluster) {
            Terminal.error("weed: \(line)", .warning)
        }
    }
}
