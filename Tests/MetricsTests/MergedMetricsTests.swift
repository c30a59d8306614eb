import Metrics
import Testing

@Suite struct MergedMetricsTests {
    @Test func eachMetricIsDescribedOnceAndKeepsItsSamplesTogether() {
        var parent = MetricsText()
        parent.gauge("memory", "Bytes.") { $0.add(1) }
        parent.gauge("leader", "Whether.") { $0.add(1) }
        var child = MetricsText()
        child.counter("reads", "Reads.") { $0.add(["code": "a b"], 2) }
        child.gauge("memory", "Bytes.") { $0.add(3) }
        var merged = MergedMetrics()
        merged.add(parent.text)
        merged.add(child.text, label: ("dir", "/a\"\n"))
        merged.add(child.text, label: ("dir", "/b"))
        #expect(
            merged.text == #"""
                # HELP memory Bytes.
                # TYPE memory gauge
                memory 1
                memory{dir="/a\"\n"} 3
                memory{dir="/b"} 3
                # HELP leader Whether.
                # TYPE leader gauge
                leader 1
                # HELP reads Reads.
                # TYPE reads counter
                reads{dir="/a\"\n",code="a b"} 2
                reads{dir="/b",code="a b"} 2

                """#)
    }
}
