import CommandSupport
import Flags
import Gateway
import Model

/// `weed key rotate`: replaces a key with a new one that has the same actions.
struct KeyRotateCommand: Previewable {
    static let command = Command(
        "rotate", "Replace a key with a new one, and print that once.",
        details: """
              weed key rotate shop
              weed key rotate shop -grace=1d

            The access key and the secret both change, and the actions stay. Without -grace, the old \
            key and its presigned URLs stop working within seconds. If the old key expires, so does \
            the new one, at the same time, unless you give -expires.
            """, DryRun.option(KeyRotateCommand.init))

    private let file: KeyFileAccess
    private let format: OutputFormat
    private let grace, lifetime: PeriodWithUnit?
    private let accessKey: String?
    private let name: String

    init(_ flags: FlagReader) {
        for synonym in ["keep", "keepOld", "overlap"] { flags.accept(synonym, for: "grace") }
        grace = KeyCommands.period(
            flags, "grace", "Accept the old key too for this long, such as 1d, while clients move.")
        lifetime = KeyCommands.lifetime(flags, "Refuse the new key after this long, such as 90d.")
        accessKey = KeyCommands.choice(flags)
        file = KeyFileAccess(flags)
        format = OutputFormat(flags)
        name = flags.argument("name", "The key's name, or its access key.")
    }

    func check() throws { try KeyCommands.check(lifetime: lifetime) }

    /// Says when the new key stops working, which a rotation is easily taken to postpone.
    private func end(of new: ListedKey) -> String? {
        new.expiration.map {
            "the new key expires at \($0)"
                + (lifetime == nil
                    ? ", as the old one would have; rotate with -expires to change that" : "")
        }
    }

    /// Returns the new key, and the keys of its name that work beside it.
    private func rotate(to secret: Credential, in path: String, isDryRun: Bool) throws -> (
        old: ListedKey, new: ListedKey, others: [ListedKey]
    ) {
        try KeyFileAccess.change(path, mayBeNew: false, isDryRun: isDryRun) { editor in
            let now = KeyCommands.now
            let (old, new) = try editor.rotate(
                name, accessKey: accessKey, to: secret, now: now,
                keepingUntil: grace.flatMap { $0.seconds > 0 ? now + Int64($0.seconds) : nil },
                expiresAt: lifetime.map { now + Int64($0.seconds) })
            let others = editor.keys.filter {
                $0.name == new.name && $0 != new && $0.state(at: now) == .active
            }
            return (old, new, others)
        }
    }

    func preview(_ preview: Preview) throws {
        let path = try file.path()
        let secret = try Credential(accessKey: nil, secretKey: nil)
        let (old, new, others) = try rotate(to: secret, in: path, isDryRun: true)
        let ending = self.end(of: new).map { "; \($0)" } ?? ""
        let end = others.first { $0.accessKey == old.accessKey }?.expiration
        preview.add(old.title) {
            "would be replaced in \(path), and stop working \(end.map { "at \($0)" } ?? "at once")"
                + ending
        }
    }

    func run() throws {
        let path = try file.path()
        let secret = try Credential(accessKey: nil, secretKey: nil)
        let (old, new, others) = try rotate(to: secret, in: path, isDryRun: false)
        let notes = others.map { key in
            "\(key.title) still works" + (key.expiration.map { ", until \($0)" } ?? "")
        }
        KeyCommands.hand(
            secret, of: new, in: path, as: format,
            notes: ["replaced \(old.title) in \(path)"] + notes + [end(of: new)].compactMap(\.self))
    }
}
