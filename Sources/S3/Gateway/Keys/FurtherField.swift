import Flags
import Model

/// What a field of an identity or credential means, if it is none of those that grant access.
///
/// People limit a key with the words that they know from other servers. Ignoring such a field would
/// leave a key working that its owner takes for revoked, so a name that suggests a limit switches the
/// key off. Only names that plainly describe, such as `comment` or `tags`, are exempt with all they hold.
enum FurtherField: Equatable {
    /// The field says that the key is in use, or is `null`; the log does not name it.
    case enabled
    case disabled
    /// The key stops working at this Unix second.
    case expires(Int64)
    /// The field seems to limit the key in a way that the gateway cannot obey.
    case restriction
    /// The field seems to only describe the key; the log says that it is ignored.
    case remark

    private static let enablingNames: Set = [
        "enabled", "enable", "active", "activated", "valid", "ok",
    ]
    private static let disablingNames: Set = [
        "disabled", "disable", "inactive", "deactivated", "revoked", "suspended", "locked",
        "blocked", "deleted", "expired", "banned", "archived", "retired", "frozen", "paused",
        "compromised", "obsolete",
    ]
    private static let statusNames: Set = ["status", "state", "accountstatus"]
    private static let expiryNames: Set = [
        "expiration", "expirationdate", "expirationtime", "expires", "expiresat", "expireson",
        "expireat", "expiry", "expirydate", "validuntil", "notafter", "exp",
    ]

    /// The parts of a name that suggest a limit, wherever they occur.
    private static let limitingStems = [
        "activ", "allow", "blacklist", "block", "bucket", "capabilit", "cidr", "condition",
        "denied",
        "deny", "disab", "enabl", "exclu", "expir", "forbid", "grant", "lifetime", "limit", "permi",
        "polic", "prefix", "privileg", "quota", "readonly", "referer", "referrer", "requir",
        "resource", "restrict", "revo", "scope", "sourceaddr", "sourceip", "statement", "suspend",
        "valid", "whitelist", "writ",
    ]
    /// The words that suggest a limit only by themselves, because many other words contain them.
    private static let limitingWords: Set = [
        "access", "acl", "action", "after", "before", "can", "deadline", "delete", "deleted",
        "directory", "directories", "domain", "duration", "effect", "end", "except", "folder",
        "host", "ip", "lock", "locked", "max", "method", "mfa", "mode", "network", "not", "off",
        "only", "operation", "origin", "path", "read", "right", "ro", "role", "state", "status",
        "subnet", "ttl", "until", "cap", "chroot", "dir", "immutable", "mask", "nbf", "root",
        "start",
    ]
    /// The words that make a name a remark if it begins with one, as `lastAccess` does.
    private static let describingStarts: Set = [
        "annotation", "comment", "created", "label", "last", "note", "tag", "updated",
    ]
    /// The words that make a name a remark if it ends with one, as `expiry_comment` does.
    private static let describingEnds: Set = ["comment", "description", "note", "reason"]

    init(_ field: JSON.Field) {
        let words = Self.words(of: field.name)
        let name = (words.first == "is" ? words.dropFirst() : words[...]).joined()
        let value = field.value
        if value.content == .null {
            self = .enabled
        } else if Self.enablingNames.contains(name) {
            self = Self.truth(of: value).map { $0 ? .enabled : .disabled } ?? .restriction
        } else if Self.disablingNames.contains(name) {
            self = Self.truth(of: value).map { $0 ? .disabled : .enabled } ?? .restriction
        } else if Self.statusNames.contains(name) {
            self.init(status: value)
        } else if Self.expiryNames.contains(name) {
            self.init(expiry: value)
        } else if name == "readonly", Self.truth(of: value) == false {
            // This common field plainly limits nothing if it is false, but cannot be obeyed otherwise.
            self = .remark
        } else {
            self = Self.seemsToLimit(field) ? .restriction : .remark
        }
    }

    private init(status: JSON) {
        let word = status.text?.lowercased().trimming(while: \.isWhitespace) ?? "?"
        if word.isEmpty || Self.enablingNames.contains(String(word)) {
            self = .enabled
        } else if Self.disablingNames.contains(String(word)) {
            self = .disabled
        } else {
            self = Self.truth(of: status).map { $0 ? .enabled : .disabled } ?? .restriction
        }
    }

    private init(expiry: JSON) {
        let text = expiry.scalarText?.lowercased().trimming(while: \.isWhitespace)
        let number = text.flatMap { Double($0) }
        let date = text.flatMap { Timestamp(parsing: $0)?.seconds }
        let isZeroDate = date.map { $0 <= 0 } ?? false
        // For a key that never expires, SeaweedFS writes 0, MinIO the year 1970, and Go the year 1.
        if number == 0 || text == "" || text == "never" || expiry.content == .flag(false)
            || isZeroDate
        {
            self = .enabled
        } else if let number, (1e9..<1e14).contains(number) {
            // A number below 1e9, which is the year 2001, may be a duration, and cannot be obeyed.
            // No key lasts until the year 5138, so a larger number counts milliseconds.
            self = .expires(Int64(number < 1e11 ? number : number / 1000))
        } else {
            self = date.map(Self.expires) ?? .restriction
        }
    }

    private static func truth(of value: JSON) -> Bool? {
        guard let word = value.scalarText?.lowercased().trimming(while: \.isWhitespace) else {
            return nil
        }
        if ["true", "yes", "on", "1"].contains(word) { return true }
        return ["false", "no", "off", "0"].contains(word) ? false : nil
    }

    private static func seemsToLimit(_ field: JSON.Field) -> Bool {
        let words = words(of: field.name)
        func has(_ some: some Sequence<String>, among known: Set<String>) -> Bool {
            some.contains {
                known.contains($0) || ($0.last == "s" && known.contains("\($0.dropLast())"))
            }
        }
        let isDescribing = has(words.prefix(1), among: describingStarts)
        guard !has(words.suffix(1), among: describingEnds), !isDescribing else { return false }
        let name = words.joined()
        // A typo in one of the usual ways to end a key must not leave it working. No longer name is
        // one edit away from these, so cutting it only bounds the work.
        let isMisspelled = ["disabled", "enabled", "expires", "revoked", "status"].contains {
            Spelling.distance(String(name.prefix(16)), $0) <= 1
        }
        return isMisspelled || has(words, among: limitingWords)
            || limitingStems.contains { name.contains($0) }
            || holdsLimit(field.value)
    }

    private static func holdsLimit(_ value: JSON) -> Bool {
        let inner = (value.fields ?? []).lazy.map(FurtherField.init)
        return inner.contains { $0 != .remark && $0 != .enabled }
            || (value.items ?? []).contains(where: holdsLimit)
    }

    /// Splits a name such as `allowedIPs` or `source_ip` into lowercase words.
    private static func words(of name: String) -> [String] {
        var words = [""]
        var isAfterLowercase = false
        for letter in name {
            if !letter.isLetter || (letter.isUppercase && isAfterLowercase) { words.append("") }
            if letter.isLetter { words[words.count - 1] += letter.lowercased() }
            isAfterLowercase = letter.isLowercase
        }
        return words.filter { !$0.isEmpty }
    }
}
