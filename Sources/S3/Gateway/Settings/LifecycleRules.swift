import Buckets
import Bytes
import S3Client

/// A bucket's rules for the expiry of objects and unfinished uploads.
struct LifecycleRules {
    private static let idLimit = 255
    private static let dayLimit = UInt32(Int32.max)

    /// What the enabled rules remove.
    private(set) var expiries: [Expiry] = []
    /// The document, in which every rule has an id.
    private(set) var text = ""

    init(_ bytes: [UInt8]) throws {
        let document = try XMLTree(
            bytes, root: "LifecycleConfiguration", "BucketLifecycleConfiguration")
        try document.allow(repeated: ["Rule"])
        guard !document.children.isEmpty else {
            throw S3Error(.malformedXML, "the document must have a Rule")
        }
        let ids = try document.children.map { rule in
            try rule.texts("ID").first { !$0.isEmpty }
                ?? String(UInt64.random(in: 0 ... .max), radix: 36)
        }
        guard Set(ids).count == ids.count, ids.allSatisfy({ $0.count <= Self.idLimit }) else {
            throw S3Error(
                .invalidArgument,
                "each rule needs an ID of its own, with at most \(Self.idLimit) characters")
        }
        for rule in document.children { try add(rule) }
        text = String(
            buffer: XMLWriter.document("LifecycleConfiguration") { xml in
                for (rule, id) in zip(document.children, ids) {
                    xml.group("Rule") { xml in
                        xml.add("ID", id)
                        for child in rule.children where child.name != "ID" { xml.add(child) }
                    }
                }
            })
    }

    /// Checks a rule, even a disabled one, and adds an expiry for each action of an enabled one.
    private mutating func add(_ rule: XMLTree) throws {
        // Each action has the element that holds its number of days.
        let actions = [
            "Expiration": "Days", "AbortIncompleteMultipartUpload": "DaysAfterInitiation",
        ]
        try rule.allow(once: ["ID", "Status", "Prefix", "Filter"] + actions.keys)
        guard let status = try rule.texts("Status").first, ["Enabled", "Disabled"].contains(status)
        else {
            throw S3Error(.malformedXML, "a rule's Status must be Enabled or Disabled")
        }
        guard rule.children.contains(where: { actions[$0.name] != nil }) else {
            throw S3Error(
                .invalidRequest, "a rule needs an Expiration or an AbortIncompleteMultipartUpload")
        }
        let prefix = try Self.prefix(of: rule)
        for action in rule.children {
            guard let unit = actions[action.name] else { continue }
            // Objects have no versions, so this element is harmless if it asks for nothing.
            let marker = "ExpiredObjectDeleteMarker"
            try action.allow(once: action.texts(marker) == ["false"] ? [unit, marker] : [unit])
            guard let days = UInt32(try action.texts(unit).first ?? ""),
                (1...Self.dayLimit).contains(days)
            else {
                throw S3Error(.invalidArgument, "\(unit) must be a positive number")
            }
            guard status == "Enabled" else { continue }
            expiries.append(
                Expiry(
                    prefix: prefix, seconds: UInt32(clamping: UInt64(days) * 86_400),
                    isForUploads: unit != "Days"))
        }
    }

    /// Returns a rule's prefix, or throws for any other filter, without which the rule would delete too much.
    private static func prefix(of rule: XMLTree) throws -> [UInt8] {
        // The prefix can be in the rule, in its filter, or in that filter's `And`.
        var prefixes = try rule.texts("Prefix")
        for filter in rule.all("Filter") {
            try filter.allow(once: ["Prefix", "And"])
            for both in filter.all("And") { try both.allow(once: ["Prefix"]) }
            let inner = try ([filter] + filter.all("And")).flatMap { try $0.texts("Prefix") }
            prefixes += inner.isEmpty ? [""] : inner
        }
        guard prefixes.count == 1 else {
            throw S3Error(
                .malformedXML, "a rule needs one Prefix, or an empty Filter for all objects")
        }
        try S3Call.check(name: Array(prefixes[0].utf8))
        return Array(prefixes[0].utf8)
    }
}
