internal import Flags
internal import Master
internal import Model
internal import Raft
internal import RaftLog

/// `weed raft`: looks at, and mends, how masters form a cluster.
enum RaftCommand {
    static let command = Command(
        "raft", "See and mend how masters form a cluster.",
        details: """
            weed raft status -mdir=./master

            weed raft list -master=localhost:9333

            list, add, remove and transfer ask a running master. status, readdress, reset, recover and \
            adopt work on the directory of a master that is stopped; they lock it.
            """,
        commands: [
            List.command, Add.command, Remove.command, Transfer.command, Status.command,
            Readdress.command, Reset.command, Recover.command, Adopt.command,
        ])

    /// The directory of a stopped master.
    struct MasterOnDisk {
        let directory: String

        init(_ flags: FlagReader) {
            directory = flags.value(
                "mdir", default: ".",
                "The master's directory, as given to weed master; of weed server its -dir.")
        }

        /// Where its log lies.
        var raft: String { directory + "/raft" }
    }
}

extension RaftCommand {
    /// `weed raft readdress`.
    struct Readdress: Runnable {
        static let command = Command(
            "readdress", "Tell a stopped master where a member is reached from now on.",
            details: """
                weed raft readdress -mdir=./master -node=0123456789abcdef -to=10.0.0.1:9333

                For the master's own id it is what it tells the others when it starts without -ip. \
                Only hints are written, never the log: no cluster can be split by it.
                """, Readdress.init)

        let master: MasterOnDisk
        let node: NodeName
        private let given: String

        init(_ flags: FlagReader) {
            master = MasterOnDisk(flags)
            node = flags.required("node", "The member's id: 16 hexadecimal digits.")
            given = flags.required("to", "Its address: host:port.")
        }

        func check() throws {
            guard PeerAddress(given) != nil else {
                throw UsageError("-to=\(given) is not host:port")
            }
        }

        private var address: String { PeerAddress(given)?.http ?? given }

        func run() throws {
            try CommandFailure.passing { () throws(RaftLogError) in
                try RaftOffline.readdress(master.raft, node: node.id, to: address)
            }
            Terminal.out("node \(node) is looked for at \(address) from the next start on")
        }
    }

    /// `weed raft reset`.
    struct Reset: Runnable {
        static let command = Command(
            "reset", "Move a stopped master's log aside: its next start is that of a new node.",
            details: """
                weed raft reset -mdir=./master

                Nothing is deleted. Its old id never comes back: if the cluster still lists it, \
                remove it there.
                """, Reset.init)

        let master: MasterOnDisk

        init(_ flags: FlagReader) { master = MasterOnDisk(flags) }

        func run() throws {
            let name = try CommandFailure.passing { () throws(RaftLogError) in
                try RaftOffline.reset(master.raft)
            }
            Terminal.out(
                "\(master.raft) is now \(name); start the master with -peers=<a live master> to "
                    + "join it as a new node")
        }
    }

    /// `weed raft recover`.
    struct Recover: Runnable {
        static let command = Command(
            "recover", "Go on with some members when the majority is lost for good.",
            details: """
                weed raft recover -mdir=./master -keep=0123456789abcdef,fedcba9876543210

                First try what loses nothing: start the missing masters, check name resolution, the \
                network and the disks. Changes that only the lost masters had are gone afterwards.

                Stop every master, compare `weed raft status` of those that are left, and run this \
                on each of them with the same list. The first id is the one whose log goes on: the \
                highest term of the last entry, of those the highest index. The others are emptied \
                and filled by it. Masters that are not in the list stop when they meet the new \
                epoch; reset them. The epoch printed must be the same on each: another list makes \
                another one, and the masters of the lower one stop.
                """, Recover.init)

        let master: MasterOnDisk
        let keep: NodeNames

        init(_ flags: FlagReader) {
            master = MasterOnDisk(flags)
            keep = flags.required("keep", "Ids of the members that go on, the best log first.")
        }

        func run() throws {
            try refuseLiving()
            let report = try CommandFailure.passing { () throws(RaftLogError) in
                try RaftOffline.recover(
                    master.raft, keep: keep.ids, commands: RescueMargins.recovery)
            }
            let own = NodeName(id: report.node)
            Terminal.out(
                """
                node \(own): last entry \(report.lastIndex) of term \(report.lastTerm), \
                committed up to \(report.commit)
                members before: \(MemberText.list(report.before))
                members now:    \(MemberText.list(report.after))
                cluster \(report.identity.cluster), epoch \(report.identity.epoch)
                the database as it was: \(report.copy)
                \(report.isLogKept ? Self.kept : Self.emptied)
                """)
        }

        /// Fails when the cluster has a leader: then most of its masters live, and need no rescue.
        ///
        /// One of a later epoch is what an earlier recovery made; this directory is to follow it.
        private func refuseLiving() throws {
            let status = try CommandFailure.passing { () throws(RaftLogError) in
                try RaftOffline.status(master.raft)
            }
            guard let log = status.log, let identity = log.standing.identity else { return }
            let addresses =
                log.membership.members.map(\.address) + log.hints.map(\.address)
            let living = try MasterStatus.first(of: addresses) {
                $0.topologyID == identity.cluster.description && $0.leader != nil
                    && $0.topologyEpoch ?? 0 <= identity.epoch
            }
            guard let living else { return }
            throw CommandFailure.state(
                "\(living.address) is a master of this cluster and has a leader "
                    + "(\(living.status.leader ?? "")): it works, and a recovery would end it. Start this "
                    + "master again as it is; if its log is lost: weed raft reset, then "
                    + "-peers=\(living.address). To go back to what this directory holds, stop the others first"
            )
        }

        private static let kept =
            "this log goes on. Start this master first; run the same command on the others to keep, "
            + "weed raft reset on the rest"
        private static let emptied =
            "this log was emptied. Start this master after the first one of the list, with "
            + "-peers=<its address>"
    }
}

extension RaftCommand {
    /// `weed raft adopt`.
    struct Adopt: Runnable {
        static let command = Command(
            "adopt", "Make a first master for volume servers whose masters are all lost.",
            details: """
                weed raft adopt -mdir=./master -from=./v1/cluster.json -address=10.0.0.1:9333

                The master that is then started on -mdir, which has to be empty or missing, takes the \
                lost ones' place: volume servers know the cluster, its volume ids and file keys begin \
                far above what was given out. Has a lost master its directory left, use weed raft recover. No \
                master of the cluster may run: one that turns up later is of an older epoch, but \
                volume servers listen to it until they have met the new one.
                """, Adopt.init)

        let master: MasterOnDisk
        let file: String
        private let given: String

        init(_ flags: FlagReader) {
            master = MasterOnDisk(flags)
            file = flags.required(
                "from",
                "cluster.json in a directory of the volume server that was connected last.")
            given = flags.required(
                "address", "host:port at which others will reach the master.")
        }

        func check() throws {
            guard PeerAddress(given) != nil else {
                throw UsageError("-address=\(given) is not host:port")
            }
        }

        private var address: String { PeerAddress(given)?.http ?? given }

        func run() throws {
            guard let memory = try ClusterFile.read(file) else {
                throw CommandFailure.state("\(file): no such file")
            }
            guard let cluster = ClusterID(memory.topologyID),
                // Nobody knows of other adoptions: chance decides which one is higher.
                let identity = ClusterIdentity(cluster: cluster, epoch: memory.epoch)
                    .next(mark: .random(in: 0 ... .max))
            else {
                throw CommandFailure.state(
                    "\(file) names no cluster of masters of this kind: start a new master, its volume "
                        + "servers will join it")
            }
            try refuseLiving(memory)
            let node = try CommandFailure.passing { () throws(RaftLogError) in
                try RaftOffline.adopt(
                    master.raft, identity, address: address,
                    commands: RescueMargins.adoption(epoch: identity.epoch))
            }
            Terminal.out(
                "node \(NodeName(id: node)) is the only master of cluster \(cluster), epoch "
                    + "\(identity.epoch). Start it on this -mdir, others with empty ones and "
                    + "-peers=\(address)")
        }

        /// Fails when a master of the cluster answers, at the new address or a remembered one.
        private func refuseLiving(_ memory: ClusterMemory) throws(CommandFailure) {
            let found = try MasterStatus.first(of: [address] + memory.masters) {
                $0.topologyID == memory.topologyID
            }
            guard let living = found?.address else { return }
            throw .state(
                "\(living) runs and is a master of this cluster; another first one would split "
                    + "it. To add a master: start it with an empty -mdir and -peers=\(living). If "
                    + "it has no leader, start the other masters. Only if most of their directories "
                    + "are lost for good: stop \(living) and use weed raft recover on "
                    + "its -mdir. To give up what it knows: stop it, then adopt")
        }
    }
}

/// A node's id on the command line.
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

/// Several ids, separated by commas.
struct NodeNames: RequiredFlagValue {
    let ids: [NodeID]

    init() { ids = [] }

    init?(argument: String) {
        let parts = Checked.list(argument)
        ids = parts.compactMap { NodeName(argument: $0)?.id }
        guard !parts.isEmpty, ids.count == parts.count, ids.count <= Membership.limit else {
            return nil
        }
    }
}

extension CommandFailure {
    /// Runs what works on a log; what has to be changed on disk first exits with 78.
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
