import Bytes
import Model

/// Formats the `Content-Disposition` header of a file.
///
/// A name that is an HTTP token is written as is, other printable ASCII is quoted, and anything
/// else uses `filename*=utf-8''` with percent escapes (RFC 6266, RFC 8187).
enum Disposition {
    private static let needsQuotes: UInt8 = 1
    private static let needsBackslash: UInt8 = 2
    private static let needsPercents: UInt8 = 4
    private static let needs = ByteFlags { byte in
        switch byte {
        case 0x09, 0x20: needsQuotes
        case ..<0x20, 0x7f...: needsPercents
        case 0x22, 0x5c: needsQuotes | needsBackslash
        default: isSpecial(byte) ? needsQuotes : 0
        }
    }

    /// Calls `body` with the header value, which contains no control character but tabs.
    static func withValue(name: Span<UInt8>, isAttachment: Bool, _ body: (Span<UInt8>) -> Void) {
        let needs = name.isEmpty ? needsQuotes : needs.union(of: name)
        // The fixed text has at most 29 bytes, and each byte of the name takes at most three.
        unsafe withUnsafeTemporaryAllocation(of: UInt8.self, capacity: 32 + 3 * name.count) {
            text in
            guard let start = text.baseAddress else { return }
            var count = 0
            @inline(__always) func put(_ byte: UInt8) {
                unsafe start[count] = byte
                count &+= 1
            }
            @inline(__always) func put(text: StaticString) {
                unsafe (start + count).update(from: text.utf8Start, count: text.utf8CodeUnitCount)
                count &+= text.utf8CodeUnitCount
            }
            put(text: isAttachment ? "attachment; filename" : "inline; filename")
            if needs & needsPercents != 0 {
                put(text: "*=utf-8''")
                for index in name.indices {
                    let byte = name[index]
                    if isPlain(byte) {
                        put(byte)
                    } else {
                        PercentEncoding.escape(byte) { put($0) }
                    }
                }
            } else {
                put(0x3d)
                if needs != 0 { put(0x22) }
                for index in name.indices {
                    let byte = name[index]
                    if needs & needsBackslash != 0, byte == 0x22 || byte == 0x5c { put(0x5c) }
                    put(byte)
                }
                if needs != 0 { put(0x22) }
            }
            let value = unsafe UnsafeBufferPointer(start: start, count: count)
            body(unsafe value.span)
        }
    }

    /// Whether a byte needs no escape in the `filename*` form.
    private static func isPlain(_ byte: UInt8) -> Bool {
        byte > 0x20 && byte < 0x7f && !isSpecial(byte) && byte != 0x2a && byte != 0x27
            && byte != 0x25
    }

    /// Returns whether a byte is one of the separators of RFC 2045: `()<>@,;:\"/[]?=`.
    private static func isSpecial(_ byte: UInt8) -> Bool {
        switch byte {
        case 0x28, 0x29, 0x3c, 0x3e, 0x40, 0x2c, 0x3b, 0x3a, 0x5c, 0x22, 0x2f, 0x5b, 0x5d, 0x3f,
            0x3d:
            true
        default: false
        }
    }
}
