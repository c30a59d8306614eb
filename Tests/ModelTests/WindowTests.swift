import Locks
import Model
import Testing

@Suite struct WindowTests {
    private struct Broken: Error, Equatable { let item: Int }

    @Test func workIsDeliveredInOrderAndLittleOfItIsUnderWay() async {
        let running = Atomic(0)
        let most = Atomic(0)
        var delivered: [Int] = []
        await Window.inOrder(0..<200, width: 5) { number in
            let now = running.add(1, ordering: .relaxed).newValue
            most.max(now, ordering: .relaxed)
            for _ in 0..<(number % 7) { await Task.yield() }
            running.subtract(1, ordering: .relaxed)
            return number
        } deliver: {
            delivered.append($0)
        }
        #expect(delivered == Array(0..<200))
        #expect(most.load(ordering: .relaxed) <= 5)
    }

    @Test func fewResultsWaitBehindASlowItem() async {
        let begun = Atomic(0)
        var begunAtFirstDelivery: Int?
        await Window.inOrder(0..<100, width: 2) { number in
            begun.add(1, ordering: .relaxed)
            while number == 0, begun.load(ordering: .relaxed) < 8 { await Task.yield() }
            for _ in 0..<(number == 0 ? 1000 : 0) { await Task.yield() }
        } deliver: { _ in
            begunAtFirstDelivery = begunAtFirstDelivery ?? begun.load(ordering: .relaxed)
        }
        #expect(begunAtFirstDelivery == 8)
    }

    @Test func aSlowItemDelaysNoOther() async {
        let count = Atomic(0)
        var delivered: [Int] = []
        await Window.run(0..<50, width: 2) { number in
            while number == 0, count.load(ordering: .relaxed) < 49 { await Task.yield() }
            return number
        } deliver: {
            delivered.append($0)
            count.add(1, ordering: .relaxed)
        }
        #expect(delivered == Array(1..<50) + [0])
    }

    @Test func aStopIsFinalAndLetsTheItemsUnderWayFinish() async {
        var delivered: [Int] = []
        await Window.run(0..<50, width: 3, while: { delivered.count != 1 }) { number in
            Task.isCancelled ? -1 : number
        } deliver: {
            delivered.append($0)
        }
        #expect(delivered.sorted() == [0, 1, 2])
    }

    @Test func anErrorStartsNoOtherItem() async {
        var delivered: [Int] = []
        await #expect(throws: Broken(item: 2)) {
            try await Window.run(0..<50, width: 1) { (number: Int) throws(Broken) -> Int in
                guard number < 2 else { throw Broken(item: number) }
                return number
            } deliver: {
                delivered.append($0)
            }
        }
        #expect(delivered == [0, 1])
    }

    @Test func anErrorLetsTheItemsUnderWayFinish() async {
        var delivered: [Bool] = []
        await #expect(throws: Broken(item: 0)) {
            try await Window.run(0..<3, width: 3) { (number: Int) throws(Broken) -> Bool in
                guard number > 0 else { throw Broken(item: number) }
                for _ in 0..<1000 { await Task.yield() }
                return Task.isCancelled
            } deliver: {
                delivered.append($0)
            }
        }
        #expect(delivered == [false, false])
    }
}
