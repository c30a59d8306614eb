internal import Backup
internal import ClusterClient
internal import CommandSupport
internal import Flags
internal import Log
internal import Mirror
internal import Model
internal import ReplicaControl
internal import Synchronization

/// `weed mirror resolve`.
struct ResolveCommand: Previewable {
    static let command = Command(
        "resolve", "Keep or discard what only this standby or old primary has.",
        details: """
            weed mirror resolve -master=a1:9333 -peer=b1:9333 -keep -dir=/srv/resolved
            weed mirror resolve -master=a1:9333 -peer=b1:9333 -discard -dryRun

            -peer is the current primary. After a forced promotion, -keep applies the old primary's unshipped \
            changes there, unless the file has changed there too; the old primary then becomes the standby. On a \
            standby, it gives back disputed files and deleted volumes. Each version that loses is first saved: \
            this site's in conflicts/ and the primary's in replaced/. -dryRun lists every file.
            """, DryRun.option(ResolveCommand.init))

    private let admin: AdminFlags
    private let peer: PeerFlag
    private let keeps: Bool, discards: Bool, isConfirmed: Bool
    private let directory: String?
    private let volumes: VolumeArguments

    init(_ flags: FlagReader) {
        (admin, peer) = (AdminFlags(flags, isDestructive: true), PeerFlag(flags))
        keeps = flags.commandLineOnly {
            $0.isOn("keep", "Bring this site's own files to the primary.")
        }
        directory = flags.commandLineOnly {
            $0.path("dir", "With -keep, the directory for versions that lose.")
        }
        discards = flags.commandLineOnly { $0.isOn("discard", "Give up this site's own files.") }
        isConfirmed = Confirmation.isGiven(flags)
        volumes = VolumeArguments(flags, isRequired: false)
    }

    func check() throws {
        _ = (try peer.site(), try volumes.ids())
        guard keeps != discards, keeps == (directory != nil) else {
            throw UsageError("pass either -keep with -dir, or -discard")
        }
    }

    private func resolve(_ account: ResolutionAccount, isDryRun: Bool) throws -> Resolver.Summary {
        try LiveMirror().run { environment in
            var options = Resolver.Options(keeps: keeps)
            (options.volumes, options.isDryRun) = (try volumes.ids(), isDryRun)
            var resolver = Resolver(
                RemoteSite(admin.masters), primary: try peer.site(), options, output: account,
                environment)
            return try await resolver.run()
        }
    }

    func preview(_ preview: Preview) throws {
        let summary = try resolve(ResolutionAccount(preview: preview), isDryRun: true)
        for id in summary.dropped { preview.add(volume: id) { "would be deleted on this site" } }
        for (id, reason) in summary.failures {
            preview.add(volume: id) { throw CommandFailure(reason) }
        }
        if summary.wasFenced, !summary.staysFenced {
            preview.add(admin.masters.argument) { "would become the standby" }
        }
    }

    func run() throws {
        if discards, !isConfirmed {
            let account = try ResolutionAccount()
            let unknown = try resolve(account, isDryRun: true).failures.count
            try Confirmation.ask(
                "only \(admin.masters.argument) has \(Quantity.count(account[.discarded], "file")) "
                    + "and \(Quantity.count(account[.revived], "delete"))"
                    + (unknown > 0
                        ? ", and maybe more in \(Quantity.count(unknown, "unavailable volume"))"
                        : ""),
                to: "discard them permanently", otherwise: "nothing was changed", isGiven: false)
        }
        let account = try ResolutionAccount(directory: directory)
        let summary = try resolve(account, isDryRun: false)
        let role = summary.staysFenced ? SiteState.Role.fenced : .standby
        let lines = Resolution.allCases.filter { account[$0] > 0 }.map {
            "\(Quantity.count(account[$0], "file")) \($0.text)"
        }
        let last =
            summary.staysFenced
            ? "stays fenced until all its volumes are resolved at once" : "is the standby"
        admin.format.print((lines + ["\(admin.masters.argument) \(last)"]).joined(separator: "\n"))
        { json in
            json.field("role", role.rawValue)
            for resolution in Resolution.allCases {
                json.field(resolution.field, account[resolution])
            }
        }
        for (id, reason) in summary.failures {
            Terminal.error(Terminal.line("weed: volume \(id): \(reason)"), .error)
        }
        guard summary.failures.isEmpty else {
            throw CommandFailure(
                "\(Quantity.count(summary.failures.count, "volume")) not resolved: "
                    + "fix the cause, and run the command again"
            )
        }
    }
}

/// Counts or lists what a resolution does, and saves the files that lose.
private final class ResolutionAccount: ResolutionOutput {
    private let saver: Mutex<RecordSaver?>
    private let preview: Preview?
    private let counts = Mutex<[Resolution: Int]>([:])

    init(directory: String? = nil, preview: Preview? = nil) throws {
        self.preview = preview
        if let directory {
            saver = Mutex(try RecordSaver(directory: directory))
        } else {
            saver = Mutex(nil)
        }
    }

    subscript(resolution: Resolution) -> Int { counts.withLock { $0[resolution] ?? 0 } }

    private func withSaver(_ body: @Sendable (RecordSaver) throws -> Void) throws(StepError) {
        do {
            try saver.withLock { saver in
                guard let saver else {
                    preconditionFailure("only -keep saves files, and it requires -dir")
                }
                try body(saver)
            }
        } catch {
            throw StepError(.refused, "cannot save a file: \(error)")
        }
    }

    func save(
        _ piece: PeerReadReply.Piece, at offset: UInt64, of volume: VolumeID, isFromPrimary: Bool
    ) throws(StepError) {
        try withSaver {
            try $0.take(
                piece, at: offset, of: volume, into: isFromPrimary ? "replaced" : "conflicts")
        }
    }

    func sync() throws(StepError) { try withSaver { try $0.sync() } }

    func note(_ resolution: Resolution, of file: FileID) {
        counts.withLock { $0[resolution, default: 0] += 1 }
        preview?.add(file.description, volume: file.volume) { "would be \(resolution.text)" }
    }
}

extension Resolution {
    fileprivate var text: String {
        switch self {
        case .copied: "copied to the primary"
        case .deleted: "deleted on the primary, and saved in replaced/"
        case .saved: "saved in conflicts/, because the primary's state wins"
        case .discarded: "discarded"
        case .revived: "left on the primary, although deleted on this site"
        }
    }

    fileprivate var field: String {
        switch self {
        case .copied: "copiedFiles"
        case .deleted: "deletedFiles"
        case .saved: "savedFiles"
        case .discarded: "discardedFiles"
        case .revived: "discardedDeletes"
        }
    }
}
