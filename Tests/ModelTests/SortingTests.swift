import Model
import Testing

@Suite struct SortingTests {
    @Test func equalElementsKeepTheirOrder() {
        let words = ["pear", "fig", "plum", "apple", "ash"]
        #expect(words.sorted { $0.count < $1.count } == ["fig", "ash", "pear", "plum", "apple"])
        #expect(words[3...].sorted(by: >) == ["ash", "apple"])
        #expect([Int]().sorted(by: <).isEmpty)
    }
}
