import Model

/// Hides the names of buckets in those of their collections: `s3_photos` becomes `s3_hidden-` and a number.
///
/// The number tells buckets apart, so that metrics keep one series for each. It is a hash whose key is
/// random for each process, so no list of likely names reveals it.
enum BucketMask {
    private static let prefixes = [BucketName.dataPrefix, BucketName.namesPrefix].map {
        Array($0.utf8)
    }
    private static let underscore = UInt8(ascii: "_")
    /// The hash that ends the name of a collection of names, with its underscore.
    private static let hashLength = 9

    /// Returns text, HTML, JSON or metrics with the names hidden.
    static func apply(to bytes: [UInt8]) -> [UInt8] {
        var result: [UInt8] = []
        result.reserveCapacity(bytes.count)
        var rest = bytes[...]
        while let first = rest.first {
            // The names of metrics have `_s3_`.
            guard first == prefixes[0][0], result.last != underscore,
                let prefix = prefixes.first(where: { rest.starts(with: $0) }),
                case let name = name(startOf: rest.dropFirst(prefix.count)), !name.isEmpty
            else {
                result.append(rest.removeFirst())
                continue
            }
            result += prefix + Array(alias(of: Array(name)).utf8)
            rest = bytes[name.endIndex...]
            // That hash has no key, so it would confirm a guess.
            if prefix == prefixes[1], rest.first == underscore {
                let digits = rest.prefix(hashLength).dropFirst().prefix(while: isAlphanumeric)
                rest = bytes[digits.endIndex...]
            }
        }
        return result
    }

    /// Returns what stands for a name.
    static func alias(of name: [UInt8]) -> String {
        "hidden-" + String(UInt64(truncatingIfNeeded: name.hashValue) >> 16, radix: 16)
    }

    /// Returns the longest start of `text` that has a bucket name's characters, without punctuation at its end.
    private static func name(startOf text: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        let run = text.prefix { isAlphanumeric($0) || ".-".utf8.contains($0) }
        return run[..<(run.lastIndex(where: isAlphanumeric).map { $0 + 1 } ?? run.startIndex)]
    }

    private static func isAlphanumeric(_ byte: UInt8) -> Bool {
        (0x30...0x39).contains(byte) || (0x61...0x7a).contains(byte)
    }
}
