import Model

/// The buckets and objects to which an action applies, as paths of the form `bucket/name`.
enum Scope: Sendable, CustomStringConvertible {
    /// All paths that begin with these bytes.
    case prefix([UInt8])
    case object([UInt8])
    /// The listings with exactly this prefix, which only a policy can name.
    case listing([UInt8])
    /// SeaweedFS's wildcards: `*` stands for any bytes, and `?` for one byte.
    ///
    /// Before the pattern's first slash, they stay within the bucket's name. Otherwise `*/uploads/*`
    /// would also cover `shop/private/uploads/a`.
    case pattern([UInt8])

    private static let slash = UInt8(ascii: "/")
    private static let anyBytes = UInt8(ascii: "*")
    private static let anyByte = UInt8(ascii: "?")

    /// Parses the text after an action's colon; returns `nil` if it is empty, or has a slash at either end.
    init?(_ text: [UInt8]) {
        guard let last = text.last, last != Self.slash, text.first != Self.slash else { return nil }
        if text.dropLast().contains(Self.anyBytes) || text.contains(Self.anyByte) {
            self = .pattern(text)
        } else if last == Self.anyBytes {
            self = .prefix(text.dropLast())
        } else {
            self = text.contains(Self.slash) ? .object(text) : .prefix(text + [Self.slash])
        }
    }

    var description: String {
        switch self {
        case .prefix(let bytes): String(decoding: bytes, as: UTF8.self) + "*"
        case .object(let bytes), .listing(let bytes), .pattern(let bytes):
            String(decoding: bytes, as: UTF8.self)
        }
    }

    var isPattern: Bool { if case .pattern = self { true } else { false } }

    /// Whether the scope is exactly one bucket, with all of its objects.
    var isWholeBucket: Bool {
        guard case .prefix(let start) = self else { return false }
        return start.firstIndex(of: Self.slash) == start.count - 1
    }

    /// Whether the scope begins as a bucket's name can.
    var canMatchBucket: Bool {
        let text = description.utf8
        let start = text.prefix { ![Self.slash, Self.anyBytes, Self.anyByte].contains($0) }
        let name = String(decoding: start, as: UTF8.self)
        if text.dropFirst(start.count).first == Self.slash { return BucketName(name) != nil }
        // The wildcard may supply a last letter after a dot or hyphen, or the least length of three.
        return BucketName(name) != nil || BucketName(name + "a") != nil
            || BucketName(name + "aaa") != nil
    }

    /// Returns whether the scope has an object, a listing's prefix, or without a name, a whole bucket.
    func covers(_ bucket: BucketName, _ name: [UInt8], isListing: Bool) -> Bool {
        var path: [UInt8] { Array("\(bucket)/".utf8) + name }
        return switch self {
        case .prefix(let start): start.isEmpty || path.starts(with: start)
        case .object(let only): !isListing && path == only
        case .listing(let only): isListing && path == only
        // A listing shows every name that continues its prefix, so the pattern must allow that too.
        // One such as `*.jpg` selects objects, even if it happens to match the bucket's name.
        case .pattern(let pattern) where isListing && pattern.contains(Self.anyBytes):
            pattern.last == Self.anyBytes && Self.matches(path, pattern)
        // As in SeaweedFS, a call for the bucket itself matches the bucket's name without a slash.
        case .pattern(let pattern) where name.isEmpty: Self.matches(path.dropLast(), pattern)
        case .pattern(let pattern): !isListing && Self.matches(path, pattern)
        }
    }

    /// Returns whether the scope has some part of a bucket.
    func touches(_ bucket: BucketName) -> Bool {
        let path = Array("\(bucket)/".utf8)
        switch self {
        case .prefix(let start), .object(let start), .listing(let start):
            return path.starts(with: start) || start.starts(with: path)
        case .pattern(let pattern):
            if let slash = pattern.firstIndex(of: Self.slash) {
                return Self.fits(path.dropLast(), pattern[..<slash])
            }
            let fixed = pattern.prefix { $0 != Self.anyBytes }
            // Without a `*`, the pattern must be at least as long as the bucket's name.
            let canGoOn = fixed.count < pattern.count || fixed.count >= path.count - 1
            return canGoOn && zip(fixed, path).allSatisfy { $0 == $1 || $0 == Self.anyByte }
        }
    }

    private static func matches(_ path: [UInt8], _ pattern: [UInt8]) -> Bool {
        guard let cut = pattern.firstIndex(of: slash) else { return fits(path[...], pattern[...]) }
        guard let end = path.firstIndex(of: slash) else { return false }
        return fits(path[..<end], pattern[..<cut]) && fits(path[end...], pattern[cut...])
    }

    /// Matches in at most quadratic time, because only the last `*` ever has to take more bytes.
    private static func fits(_ path: ArraySlice<UInt8>, _ pattern: ArraySlice<UInt8>) -> Bool {
        var rest = (path: path, pattern: pattern)
        var afterStar: (path: ArraySlice<UInt8>, pattern: ArraySlice<UInt8>)?
        while let byte = rest.path.first {
            if rest.pattern.first == anyBytes {
                rest.pattern.removeFirst()
                afterStar = rest
            } else if rest.pattern.first == byte || rest.pattern.first == anyByte {
                rest.pattern.removeFirst()
                rest.path.removeFirst()
            } else {
                afterStar?.path.removeFirst()
                guard let afterStar else { return false }
                rest = afterStar
            }
        }
        return rest.pattern.allSatisfy { $0 == anyBytes }
    }
}
