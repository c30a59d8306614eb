/// The number of a volume; 0 is not used.
public typealias VolumeID = UInt32

/// The key of a needle (a stored file), which the master never assigns twice.
public typealias NeedleKey = UInt64

/// Names one stored file: `<volume>,<key hex><cookie, 8 hex digits>`, `3,01637037d6`.
///
/// The cookie is random, so that a file id cannot be guessed from its neighbours. Parsing accepts
/// what clients send (see `docs/reference/http.md`): any case, leading zeros, an odd number of
/// digits, `%2C` for the comma, and a decimal `_delta` that is added to the key.
public struct FileID: Sendable, Hashable {
    /// The volume that holds the file.
    public var volume: VolumeID
    /// The needle key.
    public var key: NeedleKey
    /// The random part that makes the id hard to guess.
    public var cookie: UInt32

    /// A file id from its three parts.
    public init(volume: VolumeID, key: NeedleKey, cookie: UInt32) {
        self.volume = volume
        self.key = key
        self.cookie = cookie
    }

    /// The key and cookie in hexadecimal, without the key's leading zero bytes.
    public var keyAndCookie: String { text(after: "") }

    /// Returns `prefix`, the key and the cookie, with one allocation at most.
    fileprivate func text(after prefix: String) -> String {
        // The key keeps one byte even if it is 0, or the id could not be parsed again.
        let digits = 16 - (key | 1).leadingZeroBitCount / 8 * 2 + 8
        let length = prefix.utf8.count + digits
        return unsafe String(unsafeUninitializedCapacity: length) { text in
            _ = unsafe text.initialize(fromContentsOf: prefix.utf8)
            for place in 0..<digits {
                let value = place < 8 ? UInt64(cookie) &>> (4 * place) : key &>> (4 * (place - 8))
                unsafe text[length - 1 - place] = FileID.hexDigit(UInt8(value & 15))
            }
            return length
        }
    }

    /// The lower-case digit of a value below 16.
    static func hexDigit(_ value: UInt8) -> UInt8 {
        value < 10 ? 0x30 + value : 0x61 + value - 10
    }
}

extension FileID: CustomStringConvertible {
    /// The text form, `3,01637037d6`.
    public var description: String { text(after: String(volume) + ",") }
}

/// An error from parsing a file id.
public enum FileIDError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The volume part is not a decimal number.
    case volume(String)
    /// The key-and-cookie part is too short, too long or not hexadecimal.
    case key(String)
    /// The `_delta` part is not a decimal number.
    case delta(String)

    /// The error message, in the wording that clients expect.
    public var description: String {
        switch self {
        case .volume(let text): "strconv.ParseUint: parsing \"\(text)\": invalid syntax"
        case .key(let text): "Invalid fid: \(text)"
        case .delta(let text): "Invalid fid delta: \(text)"
        }
    }
}
