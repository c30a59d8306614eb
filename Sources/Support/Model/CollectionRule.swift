/// What an operator has laid down for a collection: defaults, a quota, and steps by age.
///
/// A rule without any field stands for the absence of a rule.
package struct CollectionRule: Sendable, Hashable {
    /// The settings of a rule; the raw values are the names of their flags and parameters.
    package enum Field: String, Sendable, CaseIterable {
        case replication, ttl, disk, quota, moveAfter, moveTo, encodeAfter, shards, tierAfter
        case writableVolumes
    }

    /// When a volume is erasure-coded.
    package enum EncodingAge: Sendable, Hashable {
        case never
        case seconds(UInt64)
    }

    /// The value that removes a field.
    package static let removal = "none"
    /// The maximum length of a disk type, in bytes.
    private static let diskTypeLimit = 64
    package static let writableVolumeRange = 1...1000

    /// The collection, or a *pattern*: a prefix of collections, followed by `*`.
    package let name: ExactName
    package var replication: ReplicaPlacement?
    package var ttl: TimeToLive?
    /// The disk types are empty for `hdd`.
    package var diskType, moveTo: String?
    package var quotaBytes, moveAfterSeconds, tierAfterSeconds: UInt64?
    package var encodeAfter: EncodingAge?
    package var shards: ShardRatio?
    /// The number of volumes that take uploads, if it does not follow the load.
    package var writableVolumes: Int?

    package init(name: String) { self.name = ExactName(name) }

    package var isEmpty: Bool { self == CollectionRule(name: name.text) }
    package var isPattern: Bool { name.text.utf8.last == UInt8(ascii: "*") }

    /// The age at which volumes are encoded, if the rule names one.
    package var encodeAfterSeconds: UInt64? {
        if case .seconds(let seconds) = encodeAfter { seconds } else { nil }
    }

    /// Whether volumes can become due for a step.
    package var hasLifeCycle: Bool {
        moveTo != nil || encodeAfterSeconds != nil || tierAfterSeconds != nil
    }

    /// Returns whether the name or the pattern matches; a closer rule may still take precedence.
    package func matches(_ collection: String) -> Bool {
        isPattern
            ? collection.utf8.starts(with: name.text.utf8.dropLast())
            : name.text.isExactly(collection)
    }

    /// The value of a field as ``set(_:to:)`` takes it, or `nil` if the field is not set.
    package subscript(field: Field) -> String? {
        switch field {
        case .replication: replication.map(\.description)
        case .ttl: ttl.map { UnitScale.seconds.text($0.seconds) }
        case .disk: diskType.map(DiskTypeName.shown)
        case .quota: quotaBytes.map(UnitScale.bytes.text)
        case .moveAfter: moveAfterSeconds.map(UnitScale.seconds.text)
        case .moveTo: moveTo.map(DiskTypeName.shown)
        case .encodeAfter:
            encodeAfter == .never ? "never" : encodeAfterSeconds.map(UnitScale.seconds.text)
        case .shards: shards.map(\.description)
        case .tierAfter: tierAfterSeconds.map(UnitScale.seconds.text)
        case .writableVolumes: writableVolumes.map(\.description)
        }
    }

    /// The fields that are set, as the flags of `weed collection set`.
    package var flags: String {
        Field.allCases.compactMap { field in
            self[field].map { "-\(field.rawValue)=\($0.shellWord)" }
        }
        .joined(separator: " ")
    }

    /// Sets a field from an operator's text, or removes it for ``removal``.
    package mutating func set(_ field: Field, to text: String) throws(RuleError) {
        func value<Value>(_ parsed: Value?) throws(RuleError) -> Value? {
            guard text != CollectionRule.removal else { return nil }
            guard let parsed, !text.isEmpty else { throw RuleError(field, isNot: text) }
            return parsed
        }
        switch field {
        case .replication: replication = try value(ReplicaPlacement(threeDigits: text))
        case .ttl:
            // A bare number would mean minutes, which is too easily a mistake here.
            let hasUnit = text == "0" || UInt64(text) == nil
            let parsed = try value(hasUnit ? try? TimeToLive(parsing: text) : nil)
            ttl = parsed?.isNone == true ? nil : parsed
        case .disk: diskType = try value(CollectionRule.diskType(text))
        case .quota: quotaBytes = try value(UnitScale.bytes.amount(text))
        case .moveAfter: moveAfterSeconds = try value(UnitScale.seconds.amount(text))
        case .moveTo: moveTo = try value(CollectionRule.diskType(text))
        case .encodeAfter:
            encodeAfter = try value(
                text == "never" ? .never : UnitScale.seconds.amount(text).map(EncodingAge.seconds))
        case .shards: shards = try value(ShardRatio(parsing: text))
        case .tierAfter: tierAfterSeconds = try value(UnitScale.seconds.amount(text))
        case .writableVolumes:
            writableVolumes = try value(
                Int(text).flatMap { Self.writableVolumeRange ~= $0 ? $0 : nil })
        }
    }

    private static func diskType(_ text: String) -> String? {
        let isWord = text.utf8.allSatisfy { $0 > 0x20 && $0 != 0x7f && $0 != UInt8(ascii: ",") }
        let type = DiskTypeName.inner(text)
        return isWord && type.utf8.count <= diskTypeLimit && type != removal ? type : nil
    }

    /// Throws unless the name is valid, and the fields fit it and each other.
    package func check() throws(RuleError) {
        let prefix = String(decoding: name.text.utf8.dropLast(isPattern ? 1 : 0), as: UTF8.self)
        guard VolumeName.isCreatable(collection: prefix), !prefix.utf8.contains(UInt8(ascii: "*"))
        else {
            throw RuleError(
                "\"\(name.text.prefix(255))\" is neither a collection nor a pattern: use at most 200 "
                    + "bytes without / \\, control characters and a leading dot, and * only at the "
                    + "end, as in logs-*")
        }
        guard ttl == nil || (!isPattern && !prefix.isEmpty) else {
            throw RuleError(
                "ttl needs a single, named collection, because it would also delete files that "
                    + "nobody had in mind, such as a filer's logs")
        }
        guard (moveAfterSeconds == nil) == (moveTo == nil) else {
            throw RuleError("moveAfter and moveTo go together, as in moveAfter=7d and moveTo=hdd")
        }
        if let move = moveAfterSeconds, let encode = encodeAfterSeconds, encode <= move {
            throw RuleError(
                "encodeAfter (\(UnitScale.seconds.text(encode))) must be longer than moveAfter "
                    + "(\(UnitScale.seconds.text(move))), because shards stay on their disk type")
        }
        if let earlier = encodeAfterSeconds ?? moveAfterSeconds, let tier = tierAfterSeconds,
            tier <= earlier
        {
            throw RuleError(
                "tierAfter (\(UnitScale.seconds.text(tier))) must be longer than moveAfter and encodeAfter, "
                    + "because tiering is the last step")
        }
    }
}

/// Why a ``CollectionRule`` is invalid.
package struct RuleError: Error, Sendable, Hashable, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }

    fileprivate init(_ field: CollectionRule.Field, isNot text: String) {
        let age = "a whole number with s, m, h, d, w, M or y, such as"
        let wanted =
            switch field {
            case .replication: "three digits, such as 001"
            case .ttl: "a whole number with m, h, d, w, M or y, such as 30d, up to 255y"
            case .disk, .moveTo: "a disk type, such as ssd or hdd"
            case .quota: "a size above 0 with a unit, such as 500GB or 1.5TiB"
            case .writableVolumes:
                "a number from 1 to \(CollectionRule.writableVolumeRange.upperBound)"
            case .moveAfter: "\(age) 7d, from 1s to 255y"
            case .tierAfter: "\(age) 180d, from 1s to 255y"
            case .encodeAfter: "\(age) 30d, from 1s to 255y, or never"
            case .shards:
                "the numbers of data and parity shards, such as 10+4, at most "
                    + "\(ShardRatio.totalLimit) together"
            }
        description =
            "\(field.rawValue) must be \(wanted), or \(CollectionRule.removal), not "
            + "\"\(text.prefix(64))\""
    }
}
