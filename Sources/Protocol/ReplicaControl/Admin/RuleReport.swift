package import Model

/// A rule with the state of its collections, as the masters' routes and `rules.json` hold it.
package struct RuleReport: Sendable {
    /// One of the collections to which a rule applies.
    package struct Collection: Sendable, Codable, Equatable {
        package var name: String
        /// The bytes that count towards the quota.
        package var bytes: UInt64
        package var overQuota: Bool
        /// The volumes that are old enough for a step of the life cycle, and their size.
        package var dueVolumes = 0
        package var dueBytes: UInt64 = 0
        /// Why one of those volumes cannot take its step.
        package var obstacle: String?

        package init(name: String, bytes: UInt64, overQuota: Bool) {
            self.name = name
            self.bytes = bytes
            self.overQuota = overQuota
        }
    }

    /// A pattern that has stopped applying, because a collection has got a rule of its own.
    package struct ReplacedPattern: Sendable, Codable {
        package let pattern: String
        /// The pattern's fields that the new rule lacks, as flags of `weed collection set`.
        package let lostFields: String

        package init(pattern: String, lostFields: String) {
            self.pattern = pattern
            self.lostFields = lostFields
        }
    }

    package var rule: CollectionRule
    /// Set only in the response to a change.
    package var replacedPattern: ReplacedPattern?
    /// What the rule's encodes will give up; set only in the response to a change.
    package var warning: String?
    /// The collections that have volumes; `nil` in a file.
    package var collections: [Collection]?
    /// The keys of the decoded object that this release does not know.
    package private(set) var unknownKeys: [String] = []

    package init(_ rule: CollectionRule, collections: [Collection]? = nil) {
        self.rule = rule
        self.collections = collections
    }

    /// Writes the fields of the report's JSON object.
    package func write(to json: inout JSONWriter) {
        json.field("collection", rule.name.text)
        if let text = rule[.replication] { json.field("replication", text) }
        if let text = rule[.ttl] { json.field("ttl", text) }
        if let text = rule[.disk] { json.field("disk", text) }
        if let bytes = rule.quotaBytes { json.field("quotaBytes", bytes) }
        if let seconds = rule.moveAfterSeconds { json.field("moveAfterSeconds", seconds) }
        if let text = rule[.moveTo] { json.field("moveTo", text) }
        if let seconds = rule.encodeAfterSeconds { json.field("encodeAfterSeconds", seconds) }
        if rule.encodeAfter == .never { json.field("neverEncode", true) }
        if let text = rule[.shards] { json.field("shards", text) }
        if let seconds = rule.tierAfterSeconds { json.field("tierAfterSeconds", seconds) }
        if let count = rule.writableVolumes { json.field("writableVolumes", count) }
        if let replacedPattern { json.field("replacedPattern", document: replacedPattern) }
        if let warning { json.field("warning", warning) }
        if let collections { json.field("collections", document: collections) }
    }

    /// Returns reports as an indented JSON array.
    package static func json(_ reports: [RuleReport]) -> String {
        var json = JSONWriter(pretty: true)
        json.array { for report in reports { $0.object(report.write) } }
        return json.text
    }
}

extension RuleReport: Decodable {
    private struct Key: CodingKey {
        let stringValue: String
        var intValue: Int? { nil }

        init(_ name: String) { stringValue = name }
        init(stringValue: String) { self.stringValue = stringValue }
        init?(intValue: Int) { nil }
    }

    /// The key of each field, and the unit of those that are numbers.
    private static let keys: [(name: String, field: CollectionRule.Field, unit: String?)] = [
        ("replication", .replication, nil), ("ttl", .ttl, nil), ("disk", .disk, nil),
        ("quotaBytes", .quota, "B"), ("moveAfterSeconds", .moveAfter, "s"),
        ("moveTo", .moveTo, nil),
        ("encodeAfterSeconds", .encodeAfter, "s"), ("shards", .shards, nil),
        ("tierAfterSeconds", .tierAfter, "s"), ("writableVolumes", .writableVolumes, ""),
    ]

    /// Decodes an object, and throws a `RuleError` that names the first invalid key.
    package init(from decoder: any Decoder) throws {
        let object = try decoder.container(keyedBy: Key.self)
        func value<Value: Decodable>(_ key: String, _ kind: String) throws(RuleError) -> Value? {
            do {
                return try object.decodeIfPresent(Value.self, forKey: Key(key))
            } catch {
                throw RuleError("\(key) must be \(kind)")
            }
        }
        guard let name: String = try value("collection", "a string") else {
            throw RuleError("collection is missing")
        }
        self.init(CollectionRule(name: name), collections: try value("collections", "a list"))
        for (key, field, unit) in RuleReport.keys {
            let number: UInt64? = unit == nil ? nil : try value(key, "a whole number above 0")
            let text =
                try unit.map { unit in number.map { "\($0)\(unit)" } } ?? value(key, "a string")
            if let text { try rule.set(field, to: text) }
        }
        if try value("neverEncode", "true or false") == true {
            guard rule.encodeAfter == nil else {
                throw RuleError("give encodeAfterSeconds or neverEncode, not both")
            }
            rule.encodeAfter = .never
        }
        replacedPattern = try value("replacedPattern", "an object")
        warning = try value("warning", "a string")
        let known =
            RuleReport.keys.map(\.name) + [
                "collection", "collections", "neverEncode", "replacedPattern", "warning",
            ]
        unknownKeys = object.allKeys.map(\.stringValue).filter { !known.contains($0) }.sorted()
    }
}
