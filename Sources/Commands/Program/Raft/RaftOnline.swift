import ClusterClient
import CommandSupport
import Flags
import Model
import Raft
import RaftNode

extension RaftCommand {
    /// Sends Raft admin requests to the running masters named by `-master`.
    struct MasterOnline {
        let masters: MasterList

        init(_ flags: FlagReader) { masters = MasterList(flags) }

        /// The maximum number of attempts during a leader change, and the pause between them.
        static let attempts = 15
        static let pause = Duration.milliseconds(200)
        /// The timeout for asking the masters what they are waiting for.
        static let statusTimeout = Duration.seconds(1)

        /// Sends a request to the leader through any master that responds.
        func ask(_ request: AdminRequest) throws(CommandFailure) -> AdminResponse {
            let masters = try ClusterClient.ordered(masters).map(\.http)
            return try Work.run { () async throws(CommandFailure) in
                var reasons: [String] = []
                for master in masters {
                    do {
                        return try await MasterOnline.send(request, to: master)
                    } catch let failure as CommandFailure {
                        throw failure
                    } catch {
                        reasons.append("\(master): \(error)")
                    }
                }
                throw CommandFailure(
                    "cannot reach any master (\(reasons.joined(separator: "; "))): check that one "
                        + "is running, or set -master=<host:port>")
            }
        }

        /// Sends a request to one master, and follows its redirects to the leader.
        private static func send(
            _ request: AdminRequest, to master: String
        ) async throws -> AdminResponse {
            var address = master
            for _ in 0..<attempts {
                switch try await RaftAdminClient.send(request, to: address) {
                case .redirect(_, let leader): address = leader
                case .refused(let reason): throw CommandFailure(reason)
                case .ok: return .ok
                case .members(let members): return .members(members)
                }
                // Masters forward requests, and redirect only when the leader has just stepped
                // down. Its successor may not have been elected yet, so pause before retrying.
                try await Task.sleep(for: pause)
            }
            throw CommandFailure(
                "too many redirects between masters: no leader is elected yet; try again")
        }

        /// Returns the Raft members, or throws if none are known yet.
        func members() throws(CommandFailure) -> [AdminMember] {
            guard case .members(let members) = try ask(.list), !members.isEmpty else {
                let found = try MasterStatus.ask(masters, within: MasterOnline.statusTimeout)
                var lines: [String] = []
                for address in masters.addresses {
                    lines += (found[address]?.waiting ?? []).map { "\(address): \($0)" }
                }
                throw CommandFailure(
                    "no members are known yet; "
                        + (lines.isEmpty ? "try again" : lines.joined(separator: "; ")))
            }
            return members
        }

        /// Returns the Raft member with the given id or address.
        func member(_ text: String) throws(CommandFailure) -> AdminMember {
            let members = try members()
            let id = Hexadecimal.parse(text)
            let address = PeerAddress(text)?.http
            guard
                let found = members.first(where: {
                    $0.member.id == id || $0.member.address == address
                })
            else {
                let known = members.map {
                    "\(Hexadecimal.text($0.member.id)) (\($0.member.address))"
                }
                throw CommandFailure(
                    "\"\(text)\" is not the id or address of a member; members are "
                        + known.joined(separator: ", "))
            }
            return found
        }
    }

    /// `weed raft add`.
    struct Add: Previewable {
        static let command = Command(
            "add", "Add a running master to the cluster.",
            details: """
                weed raft add -master=10.0.0.1:9333 10.0.0.4:9333

                The master must have started with an empty directory and be reachable at that \
                address. Starting it with -peers=<a member> has the same effect.
                """, DryRun.option(Add.init))

        let master: MasterOnline
        private let given: String

        init(_ flags: FlagReader) {
            master = MasterOnline(flags)
            given = flags.argument("address", "host:port of the master to add.")
        }

        func check() throws {
            guard PeerAddress(given) != nil else {
                throw UsageError("\"\(given)\" is not host:port")
            }
        }

        private var address: String { PeerAddress(given)?.http ?? given }

        func preview(_ preview: Preview) throws {
            guard try !master.members().contains(where: { $0.member.address == address }) else {
                return
            }
            guard try MasterStatus.first(of: [address], where: { _ in true }) != nil else {
                throw CommandFailure("no master responds at \(address): start it first")
            }
            preview.add(address) { "would be added to the masters" }
        }

        func run() throws {
            _ = try master.ask(.add(address: address))
            Terminal.out("\(address) is a member")
        }
    }

    /// `weed raft remove`.
    struct Remove: Previewable {
        static let command = Command(
            "remove", "Permanently remove a member from a running cluster.",
            details: """
                weed raft remove -master=10.0.0.1:9333 0123456789abcdef

                The member need not be running. Its directory can be reused after `weed raft \
                reset`.
                """, DryRun.option(Remove.init))

        let master: MasterOnline
        let name: String

        init(_ flags: FlagReader) {
            master = MasterOnline(flags)
            name = flags.argument("name", "Id or host:port of the member.")
        }

        func preview(_ preview: Preview) throws {
            let found = try master.member(name).member
            let others = try master.members().map(\.member).filter { $0.id != found.id }
            guard others.contains(where: { $0.role == .voter }) else {
                throw CommandFailure("\(found.address) is the last voter")
            }
            preview.add(found.address) {
                "would be removed, leaving \(others.map(\.address).listed())"
            }
        }

        func run() throws {
            let found = try master.member(name).member
            _ = try master.ask(.remove(found.id))
            Terminal.out("\(Hexadecimal.text(found.id)) (\(found.address)) was removed")
        }
    }

    /// `weed raft transfer`.
    struct Transfer: Previewable {
        static let command = Command(
            "transfer", "Transfer leadership to a member, by default the most up-to-date one.",
            DryRun.option(Transfer.init))

        let master: MasterOnline
        let name: String?

        init(_ flags: FlagReader) {
            master = MasterOnline(flags)
            name = flags.optionalArgument("name", "Id or host:port of the member.")
        }

        func preview(_ preview: Preview) throws {
            let named = try name.map { try master.member($0) }
            guard named?.isLeader != true else { return }
            let voters = try (named.map { [$0] } ?? master.members()).filter {
                !$0.isLeader && $0.member.role == .voter
            }
            guard !voters.isEmpty else { throw CommandFailure("only another voter can take over") }
            preview.add(voters.map(\.member.address).listed(separator: " or ")) {
                "would become the leader"
            }
        }

        func run() throws {
            var target: NodeID?
            if let name {
                let found = try master.member(name)
                guard !found.isLeader else {
                    return Terminal.out("\(found.member.address) is already the leader")
                }
                target = found.member.id
            }
            _ = try master.ask(.transfer(target))
            Terminal.out("leadership transferred")
        }
    }
}
