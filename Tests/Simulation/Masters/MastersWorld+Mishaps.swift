import RaftSupport

@testable import Raft

// What happens to the disks, clocks and addresses of whole masters.
extension MastersWorld {
    func mishap() throws {
        guard !isCalm else { return }
        events.add(.mishap, at: now + UInt64(1 + dice.below(2 * weather.faultPause)))
        let node = dice.below(masters.count)
        let master = masters[node]
        guard !master.isDead else { return }
        if master.backup == nil, master.store.nodeState.phase == .member {
            master.backup = master.store
            try master.backup?.crash(keepsInFlight: false, nil)
        }
        switch dice.below(8) {
        case 0: master.diskFault = .full
        case 1: master.diskFault = .broken
        case 2: try damage(node)
        case 3, 4: try restore(node, attempts: 50)
        case 5: try swapAddresses(node, dice.below(masters.count))
        case 6:
            coverage.clocksJumped += 1
            master.clockOffset += UInt64(1 + dice.below(dice.pick([100, 1000, 100_000])))
        default: try invite()
        }
    }

    /// A write or a sync fails: the node stops, for it cannot know what its disk holds.
    func failCommit(_ node: Int, _ fault: SimulatedMaster.DiskFault) throws {
        masters[node].diskFault = nil
        switch fault {
        case .full: coverage.disksFull += 1
        case .broken: coverage.disksBroken += 1
        }
        try crash(node, keeping: fault == .full ? false : nil)
    }

    /// A bit flips while the master is down.
    private func damage(_ node: Int) throws {
        guard canBeReplaced(node) else { return }
        try crash(node)
        masters[node].damagedAt = masters[node].store.flipBit(&dice)
        try start(node)
    }

    /// Whether the others can go on without a disk; those who are about to found a cluster with it
    /// cannot.
    func canBeReplaced(_ node: Int) -> Bool {
        lost.isEmpty && !masters[node].isDead && masters.count < 9 && canLose(node)
            && (!isWhole || history.lastCommitted > 1)
    }

    /// The directory is gone or was put aside; a master with another one, hence another id, takes
    /// its place.
    func replaceDisk(_ node: Int) {
        coverage.disksReplaced += 1
        let old = masters[node]
        old.isDead = true
        lost = [old.id]
        // A master that created the cluster alone must not do so again.
        let isBeginner = old.peers.addresses.allSatisfy { $0 == old.address }
        let isNew = isBeginner && old.store.nodeState.phase != .blank
        addBlank(at: old.address, peers: isNew ? .list(addresses) : old.peers)
        events.add(
            .restart(node: masters.count - 1, boot: 0),
            at: now + UInt64(dice.below(weather.downTime)))
    }

    private var addresses: [String] {
        masters.filter { !$0.isDead }.map(\.address).sorted()
    }

    /// The operator starts those again that wait for somebody who will not come.
    func tellAll() throws {
        guard history.lastCommitted > 1 else { return }
        for node in masters.indices {
            let phase = masters[node].bootstrap?.phase ?? masters[node].store.nodeState.phase
            guard phase == .blank || phase == .joining, !masters[node].isDead else { continue }
            masters[node].peers = .list(addresses)
            try crash(node)
            try start(node)
        }
    }

    /// A new master is told of the others.
    private func invite() throws {
        guard history.lastCommitted > 1, masters.count < 9,
            masters.count(where: { !$0.isDead }) < 6
        else { return }
        coverage.newcomers += 1
        let known = addresses
        let address = "n\(masters.count):1"
        addBlank(at: address, peers: .list(dice.oneIn(2) ? known : known + [address]))
        try start(masters.count - 1)
    }

    /// Two members change places while they are down.
    private func swapAddresses(_ a: Int, _ b: Int) throws {
        guard a != b, [a, b].allSatisfy({ masters[$0].store.nodeState.phase == .member }),
            !masters[b].isDead
        else { return }
        coverage.addressesSwapped += 1
        for node in [a, b] { try crash(node) }
        (masters[a].address, masters[b].address) = (masters[b].address, masters[a].address)
        for node in [a, b] {
            masters[node].peers = .list(addresses)
            try start(node)
        }
    }

    /// A directory is put back as it was some time ago.
    ///
    /// Nothing can make that safe in general; here it happens when nobody needs what is forgotten,
    /// and never to one that was alone then, and would lead at once.
    private func restore(_ node: Int, attempts: Int) throws {
        let master = masters[node]
        guard let backup = master.backup, attempts > 0, !isCalm, !master.isDead else { return }
        guard backup.stored.membership.voters.count > 1 else {
            master.backup = nil
            return
        }
        guard canForget(node) else {
            return after(20) { [self] in
                do { try restore(node, attempts: attempts - 1) } catch { failure = error }
            }
        }
        master.backup = nil
        coverage.backupsRestored += 1
        tell(node, "is put back from entry \(master.store.lastIndex) to \(backup.lastIndex)")
        try crash(node, keeping: false)
        master.store = backup
        master.isRestored = true
        master.highest = HardState()
        history.forget(master.id)
        try start(node)
    }

    /// Whether all that a master has acknowledged is committed and on the disks of all others, and
    /// no election can be open in which it has voted.
    private func canForget(_ node: Int) -> Bool {
        let master = masters[node]
        let committed = history.lastCommitted
        let term = master.store.durable.hardState.term
        guard committed > 1, master.store.isIdle, canLose(node),
            master.store.lastIndex <= committed
        else { return false }
        return memberships.flatMap(\.voters).allSatisfy { id in
            guard id != master.id else { return true }
            guard let other = index(of: id), !masters[other].isDead else { return false }
            let disk = masters[other].store.durable
            let hard = disk.hardState
            let isOpen = hard.term == term && hard.vote == id && history.leaders[term] != id
            // an entry of that number may be another one, which is cut off again
            let holds = SimulatedStore.term(at: committed, disk) == history.lastCommittedTerm
            return holds && hard.term >= term && !isOpen
        }
    }
}
