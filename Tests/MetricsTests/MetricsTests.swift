import Metrics
import Testing

@Suite struct MetricsTests {
    @Test func `an event counter starts at zero and stops growing at its limit`() {
        let counter = EventCounter("a", "b", starting: ["x", "y"])
        for number in 0..<2 * EventCounter.limit { counter.add("n", "\(number)") }
        counter.add("n", "0")
        var text = MetricsText()
        text.counter("c", "Help.") { $0.add(counter) }
        let lines = text.text.split(separator: "\n").dropFirst(2)
        #expect(lines.count == EventCounter.limit)
        #expect(lines.first == #"c{a="n",b="0"} 2"# && lines.last == #"c{a="x",b="y"} 0"#)
    }

    @Test func `a metric has its values and nothing is written without any`() {
        var text = MetricsText()
        text.gauge("a", "One.") {
            $0.add(3)
            $0.add(["x": "q\"\\\n", "y": "z"], 0.5)
        }
        text.counter("b", "None.") { _ in }
        #expect(
            text.text == """
                # HELP a One.
                # TYPE a gauge
                a 3
                a{x="q\\"\\\\\\n",y="z"} 0.5

                """)
    }

    @Test(
        arguments: [
            (0, 0), (1, 0), (100_000, 0), (100_001, 1), (200_000, 1), (200_001, 2), (400_000, 2),
            (100_000 << 23, 23), (100_000 << 23 + 1, 24), (UInt64.max, 24),
        ] as [(UInt64, Int)])
    func `durations fall into ranges that double`(time: UInt64, range: Int) {
        var durations = Durations()
        durations.add(nanoseconds: time)
        #expect(durations.counts.indices.filter { durations.counts[$0] > 0 } == [range])
    }

    @Test func `a histogram counts what took at most so long`() {
        let shared = SharedDurations()
        shared.add(nanoseconds: 50_000)
        shared.add(nanoseconds: 150_000)
        shared.add(nanoseconds: 1 << 62)
        var sum = shared.value
        sum.add(shared.value)
        var text = MetricsText()
        text.histogram("h", "Times.") { $0.add(["op": "w"], sum) }
        let lines = text.text.split(separator: "\n")
        #expect(lines.count == 2 + 25 + 2)
        #expect(lines[2] == #"h_bucket{op="w",le="0.0001"} 2"#)
        #expect(lines[3] == #"h_bucket{op="w",le="0.0002"} 4"#)
        #expect(lines[25] == #"h_bucket{op="w",le="838.8608"} 4"#)
        #expect(lines[26] == #"h_bucket{op="w",le="+Inf"} 6"#)
        #expect(lines[28] == #"h_count{op="w"} 6"#)
    }
}
