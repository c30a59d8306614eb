import ClusterClient
import CommandSupport
import Flags
import Model
import Raft
import ReplicaControl

extension RaftCommand {
    /// `weed raft list`: prints the masters that are members of the Raft cluster.
    struct List: Runnable {
        static let command = Command(
            "list",
            "List the members of a running cluster: ids, addresses, roles and log positions.",
            List.init)

        /// How long an election may last before the cluster is reported to have no leader.
        private static let electionWait = Duration.seconds(3)
        /// The timeout for probing each member when there is no leader.
        private static let probeTimeout = Duration.seconds(2)

        let master: MasterOnline
        let format: OutputFormat

        init(_ flags: FlagReader) {
            master = MasterOnline(flags)
            format = OutputFormat(flags)
        }

        func run() throws {
            var members = try master.members()
            let deadline = ContinuousClock.now + List.electionWait
            while !members.contains(where: \.isLeader), ContinuousClock.now < deadline {
                try Work.run { () async throws(CommandFailure) in
                    _ = try? await Task.sleep(for: MasterOnline.pause)
                }
                members = try master.members()
            }
            guard members.contains(where: \.isLeader) else { throw try noLeader(members) }
            show(members.map { ($0, nil) })
        }

        /// Prints the members, each with its problem if it has one.
        private func show(_ members: [(found: AdminMember, problem: String?)]) {
            let rows = members.map { List.row($0.found) + ($0.problem.map { "  \($0)" } ?? "") }
            format.print(rows.joined(separator: "\n")) { json in
                json.array("members") { list in
                    for (found, problem) in members {
                        list.object { json in
                            MemberText.write(found.member, to: &json)
                            json.field("leader", found.isLeader)
                            if let match = found.match { json.field("lastEntry", match) }
                            if let silent = found.silentFor, !found.isLeader {
                                json.field("lastContactMs", silent)
                            }
                            if let problem { json.field("problem", problem) }
                        }
                    }
                }
            }
        }

        /// Probes and prints the members, and returns an error that explains the lack of a leader.
        private func noLeader(_ members: [AdminMember]) throws(CommandFailure) -> CommandFailure {
            let addresses = members.compactMap { PeerAddress($0.member.address) }
            let found = try MasterStatus.ask(
                MasterList(masters: addresses), within: List.probeTimeout)
            var missing: [Member] = []
            var rows: [(found: AdminMember, problem: String?)] = []
            for one in members {
                let status = PeerAddress(one.member.address).flatMap { found[$0.http] }
                // Compare ids, since a wiped master keeps its address but gets a new node id.
                let isThere = status?.node == Hexadecimal.text(one.member.id)
                if !isThere { missing.append(one.member) }
                let note = status == nil ? "no answer" : "another master answers"
                rows.append((one, isThere ? nil : note))
            }
            show(rows)
            let voters = members.count { $0.member.role == .voter }
            let responding = voters - missing.count { $0.role == .voter }
            let quorum = voters / 2 + 1
            let names = missing.map(\.address).sorted().joined(separator: ", ")
            let count =
                "\(responding) of \(voters) voters answer, \(quorum) are needed"
                + (missing.isEmpty ? "" : "; missing: \(names)")
            guard responding < quorum else {
                return CommandFailure(
                    "no leader: \(count). Check that the masters reach each other and that their "
                        + "disks work; their logs say what they wait for")
            }
            return CommandFailure(
                "no quorum: \(count). Start them, each with its -mdir; if they run, check name "
                    + "resolution and the network")
        }

        /// Formats a member as one line of the text output.
        private static func row(_ found: AdminMember) -> String {
            let member = found.member
            var row = "\(Hexadecimal.text(member.id))  \(member.address)  "
            row += found.isLeader ? "leader" : member.role == .voter ? "voter" : "learner"
            if let match = found.match { row += "  entry \(match)" }
            if let silent = found.silentFor, !found.isLeader {
                row += "  last contact \(silent) ms ago"
            } else if found.match != nil, !found.isLeader {
                row += "  no contact"
            }
            return row
        }
    }
}
