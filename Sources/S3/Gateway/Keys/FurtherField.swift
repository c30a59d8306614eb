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

    init(_ field: KeyFileValue.Field) {
        let words = Self.words(of: field.name)
        let name = (words.first == "is" ? words.dropFirst() : words[...]).joined()
        let value = field.value
        if value == .null {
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

    private init(status: KeyFileValue) {
        let word = status.text?.lowercased().trimming(while: \.isWhitespace) ?? "?"
        if word.isEmpty || Self.enablingNames.contains(String(word)) {
            self = .enabled
        } else if Self.disablingNames.contains(String(word)) {
            self = .disabled
        } else {
            self = Self.truth(of: status).map { $0 ? .enabled : .disabled } ?? .restriction
        }
    }

    private init(expiry: KeyFileValue) {
        let text = expiry.text?.lowercased().trimming(while: \.isWhitespace)
        let number =
            if case .number(let number) = expiry { number } else { text.flatMap(Double.init) }
        let date = text.flatMap(Self.second)
        let isZeroDate = date.map { $0 <= 0 } ?? false
        // For a key that never expires, SeaweedFS writes 0, MinIO the year 1970, and Go the year 1.
        if number == 0 || text == "" || text == "never" || expiry == .flag(false)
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

    /// Parses a lowercase date with an optional time and zone; without a zone, it is in UTC.
    private static func second(of text: Substring) -> Int64? {
        let form =
            /(\d{4})-(\d\d)-(\d\d)(?:[t ](\d\d):(\d\d)(?::(\d\d)(?:\.\d+)?)?)? ?(?:z|utc|([+-])(\d\d):?(\d\d)?)?/
        guard let match = text.wholeMatch(of: form.asciiOnlyDigits()) else { return nil }
        func number(_ digits: Substring?) -> Int { digits.flatMap { Int($0) } ?? 0 }
        guard (1...12).contains(number(match.2)), number(match.4) < 24, number(match.5) < 60,
            number(match.6) <= 60, number(match.8) < 24
        else { return nil }
        let days = CivilDate(year: number(match.1), month: number(match.2), day: number(match.3))
            .daysSince1970
        guard CivilDate(daysSince1970: days).day == number(match.3) else { return nil }
        let offset = (match.7 == "-" ? -60 : 60) * (number(match.8) * 60 + number(match.9))
        return Int64(
            days * 86_400 + number(match.4) * 3600 + number(match.5) * 60 + number(match.6) - offset
        )
    }

    private static func truth(of value: KeyFileValue) -> Bool? {
        switch value {
        case .flag(let flag): return flag
        case .number(let number): return [0: false, 1: true][number]
        case .text(let text):
            let word = text.lowercased().trimming(while: \.isWhitespace)
            if ["true", "yes", "on", "1"].contains(word) { return true }
            return ["false", "no", "off", "0"].contains(word) ? false : nil
        case .null, .list, .object, .unreadable: return nil
        }
    }

    private static func seemsToLimit(_ field: KeyFileValue.Field) -> Bool {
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

    private static func holdsLimit(_ value: KeyFileValue) -> Bool {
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
