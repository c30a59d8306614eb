import Raft

// What a whole master's disk knows beside the log.
extension SimulatedStore {
    /// What a start finds.
    var stored: StoredBootstrapState {
        var stored = nodeState
        stored.membership = newestMembership
        stored.hasAllocated =
            durable.snapshot != nil
            || durable.entries.contains { $0.type == EntryType.command.rawValue }
        return stored
    }

    private var newestMembership: Membership {
        for entry in durable.entries.reversed() where entry.index > (durable.snapshot?.index ?? 0) {
            if let members = SimulatedStore.members(entry) { return members }
        }
        return durable.snapshot?.membership ?? Membership()
    }

    private static func members(_ entry: Entry) -> Membership? {
        switch EntryType(rawValue: entry.type) {
        case .membership: try? Membership(decoding: entry.payload)
        case .genesis: (try? Genesis(decoding: entry.payload))?.membership
        case .command, .noop, nil: nil
        }
    }

    /// Takes the steps from blank to member, each once, as the real log does.
    mutating func advance(_ write: Write) throws(MastersViolation) {
        switch write {
        case .pledge(let genesis):
            guard nodeState.phase == .blank else {
                throw MastersViolation("node \(nodeState.node) pledges as \(nodeState.phase)")
            }
            nodeState.phase = .pledged
            nodeState.identity = genesis.identity
            nodeState.genesis = genesis
        case .joining(let identity, let via):
            guard nodeState.phase == .blank || nodeState.phase == .joining else {
                throw MastersViolation("node \(nodeState.node) joins as \(nodeState.phase)")
            }
            nodeState.phase = .joining
            nodeState.identity = identity
            nodeState.joiningVia = via
        case .removed(let index):
            nodeState.phase = .removed
            nodeState.removedAt = index
        case .batch, .snapshot:
            if isMember { nodeState.phase = .member }
        }
    }

    /// Whether what is committed makes a pledged or joining node a member.
    private var isMember: Bool {
        let commit = durable.hardState.commit
        switch nodeState.phase {
        case .pledged: return commit > 1
        case .joining:
            if durable.snapshot?.membership[nodeState.node] != nil { return true }
            return durable.entries.contains { entry in
                entry.index <= commit
                    && SimulatedStore.members(entry)?[nodeState.node] != nil
            }
        case .blank, .member, .removed: return false
        }
    }

    mutating func remember(_ hints: [AddressHint]) { nodeState.hints = hints }

    // MARK: Damage

    /// Flips a bit of a command; the entry it was in.
    mutating func flipBit(_ dice: inout Dice) -> LogIndex? {
        let places = durable.entries.indices.filter {
            durable.entries[$0].type == EntryType.command.rawValue
        }
        guard !places.isEmpty else { return nil }
        let place = dice.pick(places)
        let count = durable.entries[place].payload.count
        durable.entries[place].payload[dice.below(count)] ^= 1 << UInt8(dice.below(8))
        return durable.entries[place].index
    }

    /// What no log may ever do with damage: forgets the entry and all after it.
    mutating func cutOff(from index: LogIndex) {
        durable.entries.removeAll { $0.index >= index }
        durable.hardState.commit = min(
            durable.hardState.commit, SimulatedStore.last(durable).index)
    }
}
