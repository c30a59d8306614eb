import Model
import Testing

@Suite struct SlicingTests {
    @Test(arguments: [("", ""), ("  ", ""), (" a b  ", "a b"), ("a", "a"), ("\ta ", "\ta")])
    func trimmingLeavesTheMiddle(_ text: String, _ expected: String) {
        #expect(String(text.trimming { $0 == " " }) == expected)
    }

    @Test func batchesCoverASliceInOrder() {
        let slice = [0, 1, 2, 3, 4, 5].dropFirst()
        #expect(slice.batches(of: 2) == [[1, 2], [3, 4], [5]])
        #expect(slice.batches(of: 5) == [slice])
        #expect(slice.batches(of: .max) == [slice])
        #expect(slice.prefix(0).batches(of: 2).isEmpty)
    }
}
