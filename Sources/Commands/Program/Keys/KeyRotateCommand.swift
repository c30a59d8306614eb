import ClusterClient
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

            \(KeyCommands.waitHelp) Within an hour, that prints the same new key, and makes no other.
            """, DryRun.option(KeyRotateCommand.init))

    /// What a rotation has done.
    private struct Outcome {
        let old: RevokedKey
        let new: ListedKey
        let secret: Credential
        /// Whether an earlier run has made the new key, which the gateways had not confirmed.
        let isRepeated: Bool
        /// The keys of the name that work beside the new one.
        let others: [ListedKey]
    }

    /// The seconds within which the command checks an unconfirmed rotation again, instead of making one.
    ///
    /// A later command has a reason of its own, such as a leak of the new key.
    private static let repeatSeconds: Int64 = 3600

    private let file: KeyFileAccess
    private let format: OutputFormat
    private let grace, lifetime: PeriodWithUnit?
    private let cluster: KeyCluster
    private let choice: KeyChoice

    init(_ flags: FlagReader) {
        for synonym in ["keep", "keepOld", "overlap"] { flags.accept(synonym, for: "grace") }
        grace = KeyCommands.period(
            flags, "grace", "Accept the old key too for this long, such as 1d, while clients move.")
        lifetime = KeyCommands.lifetime(flags, "Refuse the new key after this long, such as 90d.")
        file = KeyFileAccess(flags)
        cluster = KeyCluster(flags)
        format = OutputFormat(flags)
        choice = KeyCommands.choice(flags)
    }

    func check() throws {
        try KeyCommands.check(choice)
        try KeyCommands.check(lifetime: lifetime)
    }

    /// Says when the new key stops working, which a rotation is easily taken to postpone.
    private func end(of new: ListedKey) -> String? {
        new.expiration.map {
            "the new key expires at \($0)"
                + (lifetime == nil
                    ? ", as the old one would have; rotate with -expires to change that" : "")
        }
    }

    private func rotate(in path: String, isDryRun: Bool) throws -> (Outcome, Revocation) {
        var outcome: Outcome?
        let revocation = try Revocation(choice, in: path, isDryRun: isDryRun) { editor, earlier in
            let done = try rotate(&editor, unconfirmed: earlier)
            outcome = done
            return [done.old]
        }
        guard let outcome else { preconditionFailure("a revocation runs its edit, or throws") }
        return (outcome, revocation)
    }

    private func rotate(_ editor: inout KeyFileEditor, unconfirmed: [RevokedKey]) throws -> Outcome
    {
        let now = KeyCommands.now
        let end = grace.flatMap { $0.seconds > 0 ? now + Int64($0.seconds) : nil }
        func others(beside new: ListedKey, in editor: KeyFileEditor) -> [ListedKey] {
            editor.keys.filter { $0.name == new.name && $0 != new && $0.state(at: now) == .active }
        }
        if let old = unconfirmed.last(where: { $0.successor != nil }),
            (0..<Self.repeatSeconds).contains(now - (old.rotatedAt ?? 0)),
            (old.end == 0) == (end == nil), let secret = old.successor.flatMap(editor.credential),
            let new = editor.keys.first(where: { $0.accessKey == secret.accessKey })
        {
            return Outcome(
                old: old, new: new, secret: secret, isRepeated: true,
                others: others(beside: new, in: editor))
        }
        let secret = try Credential(accessKey: nil, secretKey: nil)
        let (replaced, new) = try editor.rotate(
            choice, to: secret, now: now, keepingUntil: end,
            expiresAt: lifetime.map { now + Int64($0.seconds) })
        var old = RevokedKey(replaced)
        old.end = end ?? 0
        old.successor = secret.accessKey
        old.rotatedAt = now
        return Outcome(
            old: old, new: new, secret: secret, isRepeated: false,
            others: others(beside: new, in: editor))
    }

    func preview(_ preview: Preview) throws {
        let path = try file.path()
        let outcome = try rotate(in: path, isDryRun: true).0
        guard !outcome.isRepeated else { return }
        let ending = self.end(of: outcome.new).map { "; \($0)" } ?? ""
        let end = outcome.others.first { $0.accessKey == outcome.old.accessKey }?.expiration
        preview.add(outcome.old.title) {
            "would be replaced in \(path), and stop working \(end.map { "at \($0)" } ?? "at once")"
                + ending
        }
    }

    func run() throws {
        let path = try file.path()
        let (outcome, revocation) = try rotate(in: path, isDryRun: false)
        var notes = [
            outcome.isRepeated
                ? "this is the key that has already replaced \(outcome.old.title) in \(path); no "
                    + "other is made until the gateways have confirmed that"
                : "replaced \(outcome.old.title) in \(path)"
        ]
        notes += outcome.others.map { key in
            "\(key.title) still works" + (key.expiration.map { ", until \($0)" } ?? "")
        }
        if !outcome.isRepeated, let end = end(of: outcome.new) { notes.append(end) }
        // The secret comes before the wait, because the file has changed whatever the gateways say.
        KeyCommands.hand(outcome.secret, of: outcome.new, in: path, as: format, notes: notes)
        try revocation.confirm(with: cluster, added: outcome.new)
    }
}
