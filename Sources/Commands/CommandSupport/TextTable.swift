/// A plain-text table with aligned columns.
package struct TextTable {
    private var titles: [String]
    private var rows: [[String]] = []

    /// Creates an empty table; a title that ends in `#` marks a right-aligned numeric column.
    package init(_ titles: String...) { self.titles = titles }

    /// Adds a row with one cell per column.
    package mutating func add(_ cells: String...) {
        precondition(cells.count == titles.count, "a row has a text for each column")
        rows.append(cells.map(Terminal.line))
    }

    /// Removes the column with this title if all its cells are empty.
    package mutating func omitIfBlank(_ title: String) {
        guard let column = titles.firstIndex(of: title), rows.allSatisfy({ $0[column].isEmpty })
        else { return }
        titles.remove(at: column)
        for row in rows.indices { rows[row].remove(at: column) }
    }

    package var isEmpty: Bool { rows.isEmpty }

    /// The rendered table, without a trailing newline.
    package var text: String {
        let isNumber = titles.map { $0.hasSuffix("#") }
        let head = zip(titles, isNumber).map { $1 ? String($0.dropLast()) : $0 }
        let widths = head.indices.map { column in
            rows.reduce(head[column].count) { max($0, $1[column].count) }
        }
        return ([head] + rows).map { row in
            var line = ""
            for (column, cell) in row.enumerated() {
                let blanks = String(repeating: " ", count: widths[column] - cell.count)
                line += isNumber[column] ? blanks + cell : cell + blanks
                if column < row.count - 1 { line += "  " }
            }
            while line.last == " " { line.removeLast() }
            return line
        }.joined(separator: "\n")
    }
}
