/// A small line chart of values over time, drawn as SVG by the server.
package struct Chart {
    private static let width = 240
    private static let height = 60

    let title: String
    /// One value for each period, oldest first; `nil` leaves a gap.
    let values: [Double?]
    /// The label of the oldest period.
    let start: String
    let format: (Double) -> String

    package init(
        _ title: String, _ values: [Double?], start: String, format: @escaping (Double) -> String
    ) {
        self.title = title
        self.values = values
        self.start = start
        self.format = format
    }

    /// The figure, whose axis begins at zero.
    package var html: HTML {
        let peak = values.compactMap(\.self).max() ?? 0
        let latest = values.last?.map(format) ?? "–"
        let shapes = values.indices.split { values[$0] == nil }.map { shape($0, peak: peak) }
        return """
            <figure><figcaption>\(title) <b>\(latest)</b></figcaption>
            <svg viewBox="0 0 \(Self.width) \(Self.height)" preserveAspectRatio="none" role="img" \
            aria-label="\(title) since \(start): at most \(format(peak)), now \(latest)">\(shapes)</svg>
            <small><span>\(start)</span><span>peak \(format(peak))</span></small></figure>
            """
    }

    /// Draws the line and the area for a run of periods that all have values.
    private func shape(_ run: Range<Int>, peak: Double) -> HTML {
        func x(_ position: Double) -> Int {
            Int(position / Double(values.count) * Double(Self.width))
        }
        func y(_ index: Int) -> Int {
            Self.height - 1
                - Int(peak > 0 ? (values[index] ?? 0) / peak * Double(Self.height - 4) : 0)
        }
        let left = x(Double(run.lowerBound))
        let right = x(Double(run.upperBound))
        let line =
            "M\(left) \(y(run.lowerBound))"
            + run.map { "L\(x(Double($0) + 0.5)) \(y($0))" }.joined() + "H\(right)"
        return #"<path class="area" d="\#(line)V\#(Self.height)H\#(left)z"/><path d="\#(line)"/>"#
    }
}
