import Platform
import Testing

@Suite struct OwnAddressesTests {
    @Test func aGuessThatNobodyElseCanUseIsReplaced() {
        let own = OwnAddresses.all.map(\.address)
        #expect(!OwnAddresses.contains("127.0.0.1") && own.allSatisfy(OwnAddresses.contains))
        #expect(OwnAddresses.replacement(for: "127.0.0.1") == own.first)
        // 192.0.2.0/24 is nobody's
        #expect(OwnAddresses.replacement(for: "192.0.2.1") == (own.first ?? "127.0.0.1"))
        #expect(own.allSatisfy { OwnAddresses.replacement(for: $0) == nil })
        #expect(OwnAddresses.replacement(for: "files.example") == nil)
    }
}
