package import Allocation
package import Model

/// A collection's live bytes, with the rule that applies to it.
package struct CollectionState {
    /// The live bytes of the connected volumes, each counted once.
    package internal(set) var bytes: UInt64 = 0
    package internal(set) var rule: CollectionRule?

    /// The bytes left until the quota is reached; `nil` without a quota.
    var bytesLeft: UInt64? { rule?.quotaBytes.map { $0 - min($0, bytes) } }
    package var isOverQuota: Bool { bytesLeft == 0 }
}

/// Keeps the ``CollectionState`` of each collection with volumes, so that an assign needs one lookup.
package struct Collections {
    private struct Entry {
        var volumes = 0
        var state = CollectionState()
        /// The ``ruleVersion`` at which the rule was looked up.
        var ruleVersion: UInt64 = 0

        @inline(__always)
        mutating func lend<Result>(to body: (CollectionState) -> Result) -> Result {
            body(state)
        }
    }

    private var entries: [ExactName: Entry] = [:]
    private var ruleVersion: UInt64 = 1
    /// The entry of the last lookup, which spares a series of assigns the hashing of its name.
    private var lastUsed: [ExactName: Entry].Index?

    /// The collections whose uploads now follow their rule's ``CollectionRule/diverted`` form.
    private var diverted: Set<ExactName> = []
    private var recentlyDiverted = RecentEvents<ExactName>()

    /// The maximum number of ``diverted`` collections between two checks of the leader.
    private static let diversionLimit = 65_536

    /// Sends a collection's uploads to the disk type that its rule moves volumes to.
    ///
    /// Returns `false` if too many collections are diverted.
    mutating func divert(_ collection: String) -> Bool {
        guard diverted.count < Self.diversionLimit else { return false }
        if diverted.insert(ExactName(collection)).inserted { forgetRules() }
        return true
    }

    mutating func endDiversion(of collection: String) {
        if diverted.remove(ExactName(collection)) != nil { forgetRules() }
    }

    /// Has the next uploads try the disk type of their rule again.
    mutating func endDiversions(now: UInt64) {
        guard !diverted.isEmpty else { return }
        for name in diverted.sorted() { recentlyDiverted.note(name, now: now) }
        diverted = []
        forgetRules()
    }

    /// Returns the collections whose uploads are diverted, or recently were.
    package func divertedCollections(now: UInt64) -> [ExactName] {
        diverted.union(recentlyDiverted.subjects(now: now)).sorted()
    }

    /// Returns the rule that a collection's uploads follow now.
    func uploadRule(for collection: String, _ rules: RuleTable) -> CollectionRule? {
        let rule = rules.rule(for: collection)
        return diverted.contains(ExactName(collection)) ? rule?.diverted : rule
    }

    /// Adds or subtracts a volume with its live bytes.
    mutating func count(_ bytes: UInt64, in collection: String, isAdded: Bool) {
        let name = ExactName(collection)
        func isEmptyAfterCounting(_ entry: inout Entry) -> Bool {
            entry.volumes += isAdded ? 1 : -1
            // Wrapping keeps a server's false report from causing a trap, and still cancels out.
            entry.state.bytes = isAdded ? entry.state.bytes &+ bytes : entry.state.bytes &- bytes
            precondition(
                entry.volumes > 0 || (entry.volumes == 0 && entry.state.bytes == 0),
                "a volume was not counted")
            return entry.volumes == 0
        }
        if isEmptyAfterCounting(&entries[name, default: Entry()]) { entries[name] = nil }
        lastUsed = nil
    }

    /// Has every collection's rule looked up again, because the rules may have changed.
    mutating func forgetRules() { ruleVersion += 1 }

    /// Lends a collection's state to `body`, because a copy of its rule would slow every assign.
    ///
    /// The rule is the ``uploadRule(for:_:)``.
    @inline(__always)
    mutating func withState<Result>(
        of collection: String, _ rules: RuleTable, _ body: (CollectionState) -> Result
    ) -> Result {
        if lastUsed.map({ entries.keys[$0].text.isExactly(collection) }) != true {
            lastUsed = entries.index(forKey: ExactName(collection))
        }
        guard let lastUsed else {
            return body(CollectionState(rule: uploadRule(for: collection, rules)))
        }
        if entries.values[lastUsed].ruleVersion != ruleVersion {
            let rule = uploadRule(for: collection, rules)
            entries.values[lastUsed].state.rule = rule
            entries.values[lastUsed].ruleVersion = ruleVersion
        }
        return entries.values[lastUsed].lend(to: body)
    }

    /// Returns the selected collections that have volumes, sorted by name.
    package func all(_ rules: RuleTable, where isSelected: (String) -> Bool = { _ in true })
        -> [(name: String, state: CollectionState)]
    {
        entries.filter { isSelected($0.key.text) }.sorted { $0.key < $1.key }.map {
            name, entry in
            (name.text, CollectionState(bytes: entry.state.bytes, rule: rules.rule(for: name.text)))
        }
    }
}
