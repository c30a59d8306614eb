import ClusterClient
import CommandSupport
import Flags
import Gateway
import Model
import Platform

/// Decides which masters a key command asks about the gateways and buckets.
struct KeyCluster: Sendable {
    /// The value of `-master`.
    private struct Given: FlagValue {
        static let isList = true
        /// The value is `nil` for `none`.
        let masters: MasterList?

        init?(argument: String) {
            masters = MasterList(argument: argument)
            guard masters != nil || argument.lowercased() == "none" else { return nil }
        }
    }

    /// Some masters of one cluster.
    struct Target: Sendable {
        let masters: MasterList
        /// Whether the cluster is known to be running, so that its silence is a failure.
        let mustAnswer: Bool

        /// Whether nothing but the default port suggests this cluster, which may thus be unrelated.
        var isGuess: Bool { !masters.isGiven }
    }

    private let given: Given?
    private let installed: MasterList?

    init(_ flags: FlagReader) {
        flags.accept("server", for: "master")
        flags.advise(on: "master", "Write each master with its port, such as 127.0.0.1:9333.")
        given = flags.optional(
            "master",
            """
            Comma-separated host:port of the masters, or none to only edit the file. Default: those \
            in /etc/weed and of this machine's gateways that use the file, else \
            \(MasterList.standard.argument).
            """)
        installed = given == nil ? flags.machineDefault("master", isAnnounced: false) : nil
    }

    /// Whether `-master=none` forbids asking.
    var isOff: Bool { given.map { $0.masters == nil } ?? false }

    /// Returns the clusters to ask, given the gateways on this machine that use the key file.
    func targets(_ users: [KeyFileUse.User]) -> [Target] {
        guard !isOff else { return [] }
        var all: [Target] = []
        if let masters = given?.masters { all.append(Target(masters: masters, mustAnswer: true)) }
        if let installed {
            // A service that does not run yet is no failure, but masters elsewhere may be cut off.
            let isLocal = installed.masters.allSatisfy {
                HostPort.isLoopback($0.host) || OwnAddresses.contains($0.host)
            }
            all.append(Target(masters: installed, mustAnswer: !isLocal))
        }
        for user in users where !user.masters.isEmpty {
            guard !all.contains(where: { Set($0.masters.masters) == Set(user.masters) }) else {
                continue
            }
            all.append(Target(masters: MasterList(masters: user.masters), mustAnswer: true))
        }
        return all.isEmpty ? [Target(masters: .standard, mustAnswer: false)] : all
    }
}
