import Allocation
import Model

/// A collection's live bytes, with the rule that applies to it.
struct CollectionState {
    /// The live bytes of the connected volumes, each counted once.
    var bytes: UInt64 = 0
    var rule: CollectionRule?

    /// The bytes left until the quota is reached; `nil` without a quota.
    var bytesLeft: UInt64? { rule?.quotaBytes.map { $0 - min($0, bytes) } }
    var isOverQuota: Bool { bytesLeft == 0 }
}

/// Keeps the ``CollectionState`` of each collection with volumes, so that an assign needs one lookup.
struct Collections {
    private struct Entry {
        var volumes = 0
        var state = CollectionState()
        /// The ``ruleVersion`` at which the rule was looked up.
        var ruleVersion: UInt64 = 0
    }

    private var entries: [ExactName: Entry] = [:]
    private var ruleVersion: UInt64 = 1

    /// Adds or subtracts a volume with its live bytes.
    mutating func count(_ bytes: UInt64, in collection: String, isAdded: Bool) {
        let name = ExactName(collection)
        var entry = entries[name] ?? Entry()
        entry.volumes += isAdded ? 1 : -1
        // Wrapping keeps a server's false report from causing a trap, and still cancels out.
        entry.state.bytes = isAdded ? entry.state.bytes &+ bytes : entry.state.bytes &- bytes
        precondition(
            entry.volumes > 0 || entry.volumes == 0 && entry.state.bytes == 0,
            "a volume was not counted")
        entries[name] = entry.volumes == 0 ? nil : entry
    }

    /// Has every collection's rule looked up again, because the rules may have changed.
    mutating func forgetRules() { ruleVersion += 1 }

    mutating func state(of collection: String, _ rules: RuleTable) -> CollectionState {
        guard let index = entries.index(forKey: ExactName(collection)) else {
            return CollectionState(rule: rules.rule(for: collection))
        }
        if entries.values[index].ruleVersion != ruleVersion {
            entries.values[index].state.rule = rules.rule(for: collection)
            entries.values[index].ruleVersion = ruleVersion
        }
        return entries.values[index].state
    }

    /// Returns the selected collections that have volumes, sorted by name.
    func all(_ rules: RuleTable, where isSelected: (String) -> Bool = { _ in true })
        -> [(name: String, state: CollectionState)]
    {
        entries.filter { isSelected($0.key.text) }.sorted { $0.key < $1.key }.map {
            name, entry in
            (name.text, CollectionState(bytes: entry.state.bytes, rule: rules.rule(for: name.text)))
        }
    }
}
