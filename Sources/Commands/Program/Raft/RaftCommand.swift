import ClusterClient
import CommandSupport
import Flags
import Master
import Model
import Raft
import RaftLog

/// `weed raft`: inspects, changes and recovers the masters' Raft cluster.
enum RaftCommand {
    static let command = Command(
        "raft", "Inspect, change and recover the masters' Raft cluster.",
        details: """
            weed raft status -mdir=./master

            weed raft list -master=localhost:9333

            list, add, remove and transfer contact a running master. status and log read a master's \
            directory at any time. readdress, reset, recover and adopt need that master to be stopped.
            """,
        commands: [
            List.command, Add.command, Remove.command, Transfer.command, Status.command,
            Log.command,
            Readdress.command, Reset.command, Recover.command, Adopt.command,
        ])

    /// The directory of a master.
    struct MasterOnDisk {
        let directory: String

        init(_ flags: FlagReader) {
            flags.accept("dir", for: "mdir")
            directory = flags.path(
                "mdir", default: ".", for: .store,
                "The master's directory: -mdir of weed master, or -dir of weed server.")
        }

        /// The path of the Raft log's directory.
        var raft: String { directory + "/raft" }

        /// Reads the state without changing it; throws while the master runs.
        func status() throws(CommandFailure) -> OfflineStatus {
            try CommandFailure.passing { () throws(RaftLogError) in try RaftOffline.status(raft) }
        }

        /// Reads the state without a lock, so that the master may run or start meanwhile.
        func currentStatus() throws(CommandFailure) -> OfflineStatus {
            guard RaftLog.hasState(in: directory) else {
                throw .state(
                    "\(RaftLogError.blankDirectory(raft)); give a master's -mdir, or ask a running "
                        + "cluster with `weed raft list`")
            }
            return try CommandFailure.passing { () throws(RaftLogError) in
                try RaftOffline.observe(raft)
            }
        }

        /// Returns the master's id and log, or throws if any of `members` is unknown to it.
        func log(with members: [NodeID]) throws -> (node: NodeID, log: OfflineStatus.Contents) {
            let status = try status()
            guard let log = status.log, let node = status.node.flatMap({ NodeName(argument: $0) })
            else {
                throw CommandFailure.state(status.problem?.description ?? "\(raft) cannot be read")
            }
            for id in members where id != node.id && log.membership[id] == nil {
                throw CommandFailure(
                    "node \(NodeName(id: id)) is not a member; see `weed raft status`")
            }
            return (node.id, log)
        }
    }
}

extension RaftCommand {
    /// `weed raft readdress`.
    struct Readdress: Previewable {
        static let command = Command(
            "readdress", "Change a member's address in a stopped master's directory.",
            details: """
                weed raft readdress -mdir=./master -node=0123456789abcdef -to=10.0.0.1:9333

                For the master's own id, this sets the address it advertises when started without \
                -ip. Only address hints are written, never the Raft log, so this cannot split a \
                cluster.
                """, DryRun.option(Readdress.init))

        let master: MasterOnDisk
        let node: NodeName
        private let given: String

        init(_ flags: FlagReader) {
            master = MasterOnDisk(flags)
            node = flags.required("node", "The member's id: 16 hexadecimal digits.")
            given = flags.required("to", "The new address: host:port.")
        }

        func check() throws {
            guard PeerAddress(given) != nil else {
                throw UsageError("-to=\(given) is not host:port")
            }
        }

        private var address: String { PeerAddress(given)?.http ?? given }

        func preview(_ preview: Preview) throws {
            _ = try master.log(with: [node.id])
            preview.add("node \(node)") { "would be contacted at \(address) from the next start" }
        }

        func run() throws {
            try CommandFailure.passing { () throws(RaftLogError) in
                try RaftOffline.readdress(master.raft, node: node.id, to: address)
            }
            Terminal.out("node \(node) will be contacted at \(address) from the next start")
        }
    }

    /// `weed raft reset`.
    struct Reset: Previewable {
        static let command = Command(
            "reset", "Move a stopped master's Raft log aside, so that it starts as a new node.",
            details: """
                weed raft reset -mdir=./master

                Nothing is deleted. The old node id is never reused: if the cluster still lists \
                it, use `weed raft remove`.
                """, DryRun.option(Reset.init))

        let master: MasterOnDisk

        init(_ flags: FlagReader) { master = MasterOnDisk(flags) }

        func preview(_ preview: Preview) throws {
            let node = try master.status().node ?? "unknown"
            preview.add(master.raft) { "would be moved aside, giving up the node id (\(node))" }
        }

        func run() throws {
            let name = try CommandFailure.passing { () throws(RaftLogError) in
                try RaftOffline.reset(master.raft)
            }
            Terminal.out(
                "\(master.raft) was renamed to \(name); start the master with -peers=<a live "
                    + "master> to join as a new node. If no master is left, see weed help raft adopt"
            )
        }
    }

    /// `weed raft recover`.
    struct Recover: Previewable {
        static let command = Command(
            "recover", "Recover from permanent loss of quorum with the surviving masters.",
            details: """
                weed raft recover -mdir=./master -keep=0123456789abcdef,fedcba9876543210

                Recovery loses changes that only the lost masters had. First try to start the \
                missing masters, and check name resolution, the network and the disks.

                Stop all masters, compare `weed raft status` on the survivors, and run this \
                command on each of them with the same list. The log of the first id is kept: \
                choose the highest last term, then the highest last index. The other logs are \
                cleared and refilled from it. Masters not in the list stop when they see the new \
                epoch; reset them. The printed epoch must be the same on every master: a different \
                list gives a different epoch, and masters with the lower one stop.
                """, DryRun.option(Recover.init))

        let master: MasterOnDisk
        let keep: NodeNames

        init(_ flags: FlagReader) {
            master = MasterOnDisk(flags)
            keep = flags.required(
                "keep", "Ids of the members to keep, the most up-to-date log first.")
        }

        func preview(_ preview: Preview) throws {
            let (own, log) = try master.log(with: keep.ids)
            try requireClusterDown(log)
            guard log.nodeState.phase == .member, keep.ids.contains(own),
                Set(keep.ids).count == keep.ids.count
            else {
                throw CommandFailure(
                    "node \(NodeName(id: own)) must be a member and in -keep, and no id may be repeated"
                )
            }
            for member in log.membership.members {
                preview.add("node \(NodeName(id: member.id)) (\(member.address))") {
                    keep.ids.contains(member.id) ? "would stay a member" : "would be removed"
                }
            }
            preview.add(master.raft) {
                "the log, up to entry \(log.lastIndex), would be "
                    + (keep.ids.first == own ? "kept" : "cleared")
            }
        }

        func run() throws {
            let log = try master.status().log
            try requireClusterDown(log)
            let drains = log.flatMap { try? StoredState($0.image) }?.drainCommands ?? []
            let report = try CommandFailure.passing { () throws(RaftLogError) in
                try RaftOffline.recover(
                    master.raft, keep: keep.ids, commands: RescueMargins.recovery + drains)
            }
            let own = NodeName(id: report.node)
            Terminal.out(
                """
                node \(own): last entry \(report.lastIndex) of term \(report.lastTerm), \
                committed up to \(report.commit)
                members before: \(MemberText.list(report.before))
                members now:    \(MemberText.list(report.after))
                cluster \(report.identity.cluster), epoch \(report.identity.recoveryNumber)
                the database as it was: \(report.copy)
                \(report.isLogKept ? Self.kept : Self.emptied)
                """)
        }

        /// Throws if the cluster has a leader, since it then has a quorum and needs no recovery.
        ///
        /// Each recovery raises a number in the cluster's identity, the recovery number. A leader
        /// with a higher recovery number than `log` is ignored: that leader has already been
        /// recovered, and this master is about to join it.
        private func requireClusterDown(_ log: OfflineStatus.Contents?) throws {
            guard let log, let identity = log.nodeState.identity else { return }
            let addresses =
                log.membership.members.map(\.address) + log.hints.map(\.address)
            let living = try MasterStatus.first(of: addresses) {
                $0.topologyID == identity.cluster.description && $0.leader != nil
                    && ($0.topologyEpoch ?? 0) <= identity.recoveryNumber
            }
            guard let living else { return }
            throw CommandFailure.state(
                "\(living.address) is a master of this cluster and has a leader "
                    + "(\(living.status.leader ?? "")): recovery would break a working cluster. "
                    + "Restart this master unchanged; if its log is lost, run weed raft reset and "
                    + "start it with -peers=\(living.address). To roll back to the state in this "
                    + "directory, stop the other masters first"
            )
        }

        private static let kept =
            "this log was kept. Start this master first; run the same command on the other "
            + "masters to keep, and weed raft reset on the rest"
        private static let emptied =
            "this log was cleared. Start this master after the first one in the list, with "
            + "-peers=<its address>"
    }
}

extension RaftCommand {
    /// `weed raft adopt`: creates a master for volume servers whose masters are all lost.
    struct Adopt: Previewable {
        static let command = Command(
            "adopt", "Create a new first master for volume servers whose masters are all lost.",
            details: """
                weed raft adopt -mdir=./master -from=./v1/cluster.json -address=10.0.0.1:9333

                -mdir must have no Raft log. A master started on it replaces the lost ones: \
                volume servers recognize the cluster, and new volume ids and file keys start far \
                above those already assigned. If any master's directory survives, use `weed raft \
                recover` instead. No old master may be running: it has an older epoch, but volume \
                servers follow it until they have seen the new one.
                """, DryRun.option(Adopt.init))

        let master: MasterOnDisk
        let file: String
        private let given: String

        init(_ flags: FlagReader) {
            master = MasterOnDisk(flags)
            file = flags.requiredPath(
                "from",
                "Path of cluster.json from the most recently connected volume server.")
            given = flags.required(
                "address", "The host:port that the new master advertises.")
        }

        func check() throws {
            guard PeerAddress(given) != nil else {
                throw UsageError("-address=\(given) is not host:port")
            }
        }

        private var address: String { PeerAddress(given)?.http ?? given }

        func preview(_ preview: Preview) throws {
            let cluster = try nextIdentity().cluster
            if RaftLog.hasState(in: master.directory),
                try master.log(with: []).log.nodeState.phase != .blank
            {
                throw CommandFailure(
                    "\(master.raft) already contains a Raft log: use an empty -mdir")
            }
            preview.add(master.raft) {
                "would be created for \(address), as the only master of cluster \(cluster)"
            }
        }

        /// Returns the identity for the new master, or throws if the cluster cannot be adopted.
        private func nextIdentity() throws -> ClusterIdentity {
            if let absence = SiteRecords.absence(of: master.directory, .master) {
                throw CommandFailure.state(absence)
            }
            guard let memory = try ClusterFile.read(file) else {
                throw CommandFailure.state("\(file): no such file")
            }
            guard let cluster = ClusterID(memory.topologyID),
                // Raise the cluster's recovery number, so that the new master supersedes the lost
                // ones. The random part keeps two independent runs of this command from choosing
                // the same value.
                let identity = ClusterIdentity(
                    cluster: cluster, recoveryNumber: memory.epoch
                )
                .next(mark: .random(in: 0 ... .max))
            else {
                throw CommandFailure.state(
                    "\(file) does not name a cluster of weed masters: start a new master, and the "
                        + "volume servers will join it")
            }
            try requireClusterDown(memory)
            return identity
        }

        func run() throws {
            let identity = try nextIdentity()
            let cluster = identity.cluster
            let node = try CommandFailure.passing { () throws(RaftLogError) in
                try RaftOffline.adopt(
                    master.raft, identity, address: address,
                    commands: RescueMargins.adoption(recoveryNumber: identity.recoveryNumber))
            }
            Terminal.out(
                "node \(NodeName(id: node)) is the only master of cluster \(cluster), epoch "
                    + "\(identity.recoveryNumber). Start it with this -mdir, and other masters with an "
                    + "empty -mdir and -peers=\(address). Drains are lost: start them again")
        }

        /// Throws if a master of the cluster responds at `-address` or at any address in
        /// `cluster.json`.
        private func requireClusterDown(_ memory: ClusterMemory) throws(CommandFailure) {
            let found = try MasterStatus.first(of: [address] + memory.masters) {
                $0.topologyID == memory.topologyID
            }
            guard let living = found?.address else { return }
            throw .state(
                "\(living) is a master of this cluster and is running; adopting would split the "
                    + "cluster. To add a master, start it with an empty -mdir and "
                    + "-peers=\(living). If it has no leader, start the other masters. Only if "
                    + "most of their directories are permanently lost, stop \(living) and run "
                    + "weed raft recover on its -mdir. To discard its state, stop it, then adopt")
        }
    }
}

/// A Raft node id as a flag value, in hexadecimal.
struct NodeName: RequiredFlagValue, CustomStringConvertible {
    let id: NodeID

    init(id: NodeID) { self.id = id }

    init() { id = 0 }

    init?(argument: String) {
        guard let id = Hexadecimal.parse(argument) else { return nil }
        self.init(id: id)
    }

    var description: String { Hexadecimal.text(id) }
}

/// A comma-separated list of Raft node ids as a flag value.
struct NodeNames: RequiredFlagValue {
    static let isList = true

    let ids: [NodeID]

    init() { ids = [] }

    init?(argument: String) {
        let parts = CommaList.items(argument)
        ids = parts.compactMap { NodeName(argument: $0)?.id }
        guard !parts.isEmpty, ids.count == parts.count, ids.count <= Membership.limit else {
            return nil
        }
    }
}

extension CommandFailure {
    /// Runs `body`, and converts a `RaftLogError` to a command failure.
    ///
    /// The exit code is 78 if the operator must first fix the state on disk.
    static func passing<R>(
        _ body: () throws(RaftLogError) -> R
    ) throws(CommandFailure) -> R {
        do throws(RaftLogError) {
            return try body()
        } catch {
            switch error {
            case .refused, .tooLarge: throw CommandFailure(error.description)
            default: throw .state(error.description)
            }
        }
    }
}
