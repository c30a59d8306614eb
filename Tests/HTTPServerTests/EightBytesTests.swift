import Testing

@testable import HTTPServer

@Suite("Tests of eight bytes at once match those of single bytes")
struct EightBytesTests {
    @Test func everyByteAtEveryPosition() {
        let name = Array("content-a-z@[`{9x".utf8)
        for position in name.indices {
            for byte in UInt8.min ... .max {
                var changed = name
                changed[position] = byte
                let text = changed
                let isMatch = matches(text.span, text.indices, "content-a-z@[`{9x")
                #expect(isMatch == (byte.lowered == name[position]))
                let found = EightBytes.skip(text.span, from: 0) {
                    $0.below(0x21) | $0.equal(to: 0x7f)
                }
                #expect(found == (byte < 0x21 || byte == 0x7f ? position : 16))
                let word = (0..<17).map { $0 == position ? byte : 0x2d }
                let end = EightBytes.skip(word.span, from: 0) { $0.otherThanLettersAndHyphens }
                let isSkipped = byte == 0x2d || (0x61...0x7a).contains(byte.lowered)
                #expect(end == (isSkipped ? 16 : position))
            }
        }
    }
}
