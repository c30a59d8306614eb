import Log
import Model
import Platform
import Raft
import Sockets
import Locks

extension Driver {
    /// Finds the masters that the entries of `-peers` lead to, and reports them to `Bootstrap`.
    ///
    /// DNS names are resolved. An entry that may be a load balancer is sampled: a new connection is
    /// opened to see which master responds.
    func discover(_ time: Milliseconds) {
        for entry in bootstrap?.takeDueLookups(now: time) ?? [] {
            Resolver.shared.lookUp(HostPort(entry)?.host ?? entry) { [weak self] response in
                let hosts = (try? response.get()) ?? []
                self?.post(.call { $0.bootstrap?.resolved(entry, to: hosts, now: $0.now) })
            }
        }
        for entry in bootstrap?.takeDueSamples(now: time) ?? [] {
            OneShotRequest.ask(
                entry, as: hello(to: nil, dialedAs: entry), on: loop, timeout: .seconds(2)
            ) { [weak self] result in
                if case .failure(.rejected(_, let node)) = result {
                    self?.post(
                        .call { $0.bootstrap?.sampleRejected(by: node, at: entry, now: $0.now) })
                }
                guard let found = try? result.get().hello else { return }
                self?.post(.call { $0.bootstrap?.sampled(found, now: $0.now) })
            }
        }
        let issues = bootstrap?.peerIssues ?? []
        transport.watch?.issues.withLock { $0 = issues }
        departIfUnused(time)
    }

    /// Leaves an unused single-member cluster in order to join the cluster that bootstrap found.
    ///
    /// A cluster is unused if it has allocated no ids, and this is certain only once the whole log
    /// is applied. The node stops before it handles another event, so no ids can be allocated after
    /// the check.
    private func departIfUnused(_ time: Milliseconds) {
        guard stopped == nil, let other = bootstrap?.departure(now: time),
            let depart = transport.watch?.depart, depart.isSet,
            let status = core?.status, status.role == .leader, status.hasCommittedInTerm,
            status.membership.members.count == 1, applied == status.lastIndex,
            isUntouched?(state) ?? !hasCommands
        else { return }
        let reason =
            "this master is the only member of its cluster and has allocated nothing: joining "
            + "cluster \(other.cluster) of \(other.address)"
        logger.warning("\(reason)")
        stop(reason)
        depart(other)
    }
}

extension BootstrapSettings {
    /// Fills in this machine's names and addresses, and the entries of `-peers` that are DNS names.
    mutating func describeMachine() {
        names = peers.addresses.filter { entry in
            guard let host = HostPort(entry)?.host else { return false }
            return IPAddress(host) == nil && host.lowercased() != "localhost"
        }
        machineHosts = ["localhost", "127.0.0.1", "::1"] + OwnAddresses.all.map(\.address)
        if let name = MachineName.short { machineHosts.append(name.lowercased()) }
    }
}
