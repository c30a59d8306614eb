import Platform
import Testing

@Suite struct CallbackTests {
    @Test func callsTheLatestClosure() {
        let callback = Callback<Int, Int>()
        #expect(callback(1) == nil && !callback.isSet)
        callback.set { $0 + 1 }
        #expect(callback(1) == 2 && callback.isSet)
        callback.set(nil)
        #expect(callback(1) == nil)
    }

    @Test func theStackDoesNotGrowWithTheNumberOfCalls() {
        let stackAddress = Callback<Void, Int>()
        stackAddress.set { () in
            var local = 0
            return unsafe withUnsafeMutablePointer(to: &local) { Int(bitPattern: $0) }
        }
        var addresses: Set<Int?> = []
        for _ in 0..<100 { addresses.insert(stackAddress()) }
        #expect(addresses.count == 1)
    }
}
