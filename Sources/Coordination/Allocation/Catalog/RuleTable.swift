package import Model

/// The catalog's rules, of which at most one applies to a collection.
package struct RuleTable: Sendable, Hashable {
    /// The maximum number of rules.
    package static let limit = 10_000
    /// The maximum number of patterns among the rules.
    package static let patternLimit = 100
    /// The limits, for messages.
    package static let limits =
        "there can be \(limit) rules, \(patternLimit) of them with a pattern"

    private var named: [ExactName: CollectionRule] = [:]
    /// The rules with a pattern, the longest first.
    private var patterns: [CollectionRule] = []

    package init() {}

    package var isEmpty: Bool { named.isEmpty && patterns.isEmpty }
    package var count: Int { named.count + patterns.count }

    /// Every rule, sorted by name.
    package var all: [CollectionRule] {
        (Array(named.values) + patterns).sorted { $0.name < $1.name }
    }

    /// The disk types to which rules move volumes.
    package var moveTargets: Set<String> {
        Set(named.values.compactMap(\.moveTo) + patterns.compactMap(\.moveTo))
    }

    /// Whether any rule moves volumes to the object store.
    package var hasTierStep: Bool {
        (named.values + patterns).contains { $0.tierAfterSeconds != nil }
    }

    /// The rule with this name or pattern, which is empty if there is none.
    package subscript(name: String) -> CollectionRule {
        let empty = CollectionRule(name: name)
        return named[empty.name] ?? patterns.first { $0.name == empty.name } ?? empty
    }

    /// Returns the rule of a collection: that with its name, or else with the longest pattern.
    package func rule(for collection: String) -> CollectionRule? {
        guard !isEmpty, CollectionKind(collection).followsRules else { return nil }
        return named[ExactName(collection)] ?? patterns.first { $0.matches(collection) }
    }

    /// Returns the pattern that a first rule with this name takes over from, with only the fields
    /// that the new rule lacks; `nil` if there are none.
    package func fieldsLost(toNew rule: CollectionRule) -> CollectionRule? {
        let covered = String(
            decoding: rule.name.text.utf8.dropLast(rule.isPattern ? 1 : 0), as: UTF8.self)
        guard !rule.isEmpty, self[rule.name.text].isEmpty,
            var lost = patterns.first(where: { $0.matches(covered) })
        else { return nil }
        for field in CollectionRule.Field.allCases where rule[field] != nil {
            try? lost.set(field, to: CollectionRule.removal)
        }
        return lost.isEmpty ? nil : lost
    }

    /// Stores `new`, or removes the rule if that is empty, provided that `old` is the stored one.
    package mutating func replace(_ old: CollectionRule, with new: CollectionRule) -> CatalogOutcome
    {
        guard old.name == new.name, self[old.name.text] == old else { return .conflict }
        if old.isEmpty, !new.isEmpty {
            guard count < RuleTable.limit, !new.isPattern || patterns.count < RuleTable.patternLimit
            else { return .full }
        }
        guard new.isPattern else {
            named[new.name] = new.isEmpty ? nil : new
            return .applied
        }
        patterns = (patterns.filter { $0.name != new.name } + (new.isEmpty ? [] : [new])).sorted {
            ($1.name.text.utf8.count, $0.name) < ($0.name.text.utf8.count, $1.name)
        }
        return .applied
    }
}
