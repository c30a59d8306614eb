/// Joins the ``MetricsText`` of several processes, in which each metric may be described only once.
package struct MergedMetrics {
    /// The comments and the samples of each metric, in the order of their first appearance.
    private var metrics: [(comments: String, samples: String)] = []
    private var positions: [Substring: Int] = [:]

    package init() {}

    package var text: String { metrics.map { $0.comments + $0.samples }.joined() }

    /// Adds the metrics of one process, and gives all its samples the `label`.
    package mutating func add(_ text: String, label: (name: String, value: String)? = nil) {
        let pair = label.map { "\($0.name)=\"\(MetricsText.escaped($0.value))\"" }
        var position = 0
        var isNew = false
        for line in text.utf8.split(separator: UInt8(ascii: "\n")).map(Substring.init) {
            if line.hasPrefix("# HELP ") {
                let name = line.dropFirst(7).prefix { $0 != " " }
                position = positions[name] ?? metrics.count
                positions[name] = position
                isNew = position == metrics.count
                if isNew { metrics.append(("", "")) }
            }
            guard position < metrics.count else { continue }
            if !line.hasPrefix("#") {
                metrics[position].samples += Self.sample(line, with: pair) + "\n"
            } else if isNew {
                metrics[position].comments += line + "\n"
            }
        }
    }

    private static func sample(_ line: Substring, with pair: String?) -> String {
        guard let pair, let end = line.firstIndex(where: { $0 == "{" || $0 == " " }) else {
            return String(line)
        }
        let rest = line[line.index(after: end)...]
        return "\(line[..<end]){\(pair)\(line[end] == "{" ? "," : "} ")\(rest)"
    }
}
