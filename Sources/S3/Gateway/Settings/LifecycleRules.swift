import BucketMessages
import Buckets
import Bytes
import HTTPServer
import Model
import S3Client

/// A bucket's rules for the expiry of objects and unfinished uploads.
struct LifecycleRules {
    /// An enabled rule for objects, as responses announce it.
    struct Lifetime: Sendable {
        let id: String
        let prefix: [UInt8]
        let days: UInt32

        /// Returns the header for an object that was stored at a Unix millisecond.
        func header(since modified: UInt64) -> ObjectHeader {
            // The object expires at the first midnight after its time, and a date has four digits.
            let day = min((modified / 1000 + 86_399) / 86_400 + UInt64(days), 2_932_896)
            let date = HTTPDate.format(unixSeconds: Int64(day * 86_400))
            let rule = PercentEncoding.encode(id.utf8, keeping: \.isUnreserved)
            return ObjectHeader("x-amz-expiration", "expiry-date=\"\(date)\", rule-id=\"\(rule)\"")
        }
    }

    /// The actions for earlier versions and delete markers, of which buckets have none.
    private static let versionActions = [
        "NoncurrentVersionExpiration", "NoncurrentVersionTransition", "DelMarkerExpiration",
    ]
    private static let marker = "ExpiredObjectDeleteMarker"
    private static let idLimit = 255
    private static let dayLimit = UInt32(Int32.max)

    /// What the enabled rules remove.
    private(set) var expiries: [Expiry] = []
    /// The enabled rules for objects, with the shortest first.
    private(set) var lifetimes: [Lifetime] = []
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
        for (rule, id) in zip(document.children, ids) { try add(rule, id: id) }
        lifetimes.sort { $0.days < $1.days }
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

    /// Checks a rule, and adds an expiry for each action of an enabled one.
    private mutating func add(_ rule: XMLTree, id: String) throws {
        // Each action has the element that holds its number of days.
        let actions = [
            "Expiration": "Days", "AbortIncompleteMultipartUpload": "DaysAfterInitiation",
        ]
        guard let status = try rule.texts("Status").first, ["Enabled", "Disabled"].contains(status)
        else {
            throw S3Error(.malformedXML, "a rule's Status must be Enabled or Disabled")
        }
        let isEnabled = status == "Enabled"
        let inert = Self.versionActions + (isEnabled ? [] : ["Transition"])
        try rule.allow(once: ["ID", "Status", "Prefix", "Filter"] + actions.keys, repeated: inert)
        guard rule.children.contains(where: { actions[$0.name] != nil || inert.contains($0.name) })
        else {
            throw S3Error(
                .invalidRequest, "a rule needs an Expiration or an AbortIncompleteMultipartUpload")
        }
        var removals: [(days: UInt32, isForUploads: Bool)] = []
        for action in rule.children {
            guard let unit = actions[action.name] else { continue }
            let hasDate = !isEnabled && action["Date"] != nil
            try action.allow(
                once: [unit, Self.marker, "ExpiredObjectAllVersions"] + (hasDate ? ["Date"] : []))
            if action[unit] == nil, hasDate || action[Self.marker] != nil { continue }
            guard let days = UInt32(try action.texts(unit).first ?? ""),
                (1...Self.dayLimit).contains(days)
            else {
                throw S3Error(.invalidArgument, "\(unit) must be a positive number")
            }
            if isEnabled { removals.append((days, unit != "Days")) }
        }
        let prefix = try Self.prefix(of: rule, hasEffect: !removals.isEmpty)
        for (days, isForUploads) in removals {
            let seconds = UInt32(clamping: UInt64(days) * 86_400)
            expiries.append(Expiry(prefix: prefix, seconds: seconds, isForUploads: isForUploads))
            if !isForUploads { lifetimes.append(Lifetime(id: id, prefix: prefix, days: days)) }
        }
    }

    /// Returns a rule's prefix, or throws for any other filter, without which the rule would delete too much.
    private static func prefix(of rule: XMLTree, hasEffect: Bool) throws -> [UInt8] {
        let sizes = hasEffect ? [] : ["ObjectSizeGreaterThan", "ObjectSizeLessThan"]
        // The prefix can be in the rule, in its filter, or in that filter's `And`.
        var prefixes = try rule.texts("Prefix")
        for filter in rule.all("Filter") {
            try filter.allow(once: ["Prefix", "And"] + sizes)
            for both in filter.all("And") { try both.allow(once: ["Prefix"] + sizes) }
            let inner = try ([filter] + filter.all("And")).flatMap { try $0.texts("Prefix") }
            prefixes += inner.isEmpty ? [""] : inner
        }
        guard prefixes.count <= 1 else {
            throw S3Error(
                .malformedXML, "a rule needs one Prefix, or an empty Filter for all objects")
        }
        let prefix = Array((prefixes.first ?? "").utf8)
        try S3Call.check(name: prefix)
        return prefix
    }
}
