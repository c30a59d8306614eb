import Model

/// A server-rendered HTML table with sorting, search and pagination.
public struct Table<Row> {
    /// The sort key of a column.
    public enum Order {
        case text((Row) -> String)
        case number((Row) -> UInt64)
    }

    /// One column.
    public struct Column {
        let title: String
        let name: String
        let isNumber: Bool
        let isRising: Bool
        let order: Order?
        let cell: (Row) -> HTML

        /// Creates a text column; if it is sortable, `name` identifies it in the `sort` parameter.
        public init(
            _ title: String, _ name: String = "", by order: ((Row) -> String)? = nil,
            _ cell: @escaping (Row) -> HTML
        ) {
            self.title = title
            self.name = name
            self.cell = cell
            isNumber = false
            isRising = true
            self.order = order.map(Order.text)
        }

        /// Creates a numeric column, which sorts in descending order unless `rising` is true.
        public init(
            _ title: String, _ name: String, number: @escaping (Row) -> UInt64,
            rising: Bool = false, _ cell: @escaping (Row) -> HTML
        ) {
            self.title = title
            self.name = name
            self.cell = cell
            isNumber = true
            isRising = rising
            order = .number(number)
        }
    }

    /// The number of rows per page.
    public static var pageRows: Int { 100 }
    private static var fewRows: Int { 10 }

    let id: String
    let prefix: String
    let address: TableQuery
    let columns: [Column]
    let hint: String?
    let empty: HTML

    /// Creates a table whose query parameters start with `prefix`.
    ///
    /// `hint` labels the search field, and `nil` disables search. `empty` is shown if there are no
    /// rows.
    public init(
        _ id: String, prefix: String, at address: TableQuery, find hint: String? = nil,
        empty: HTML = "<p>None.</p>", columns: [Column]
    ) {
        self.id = id
        self.prefix = prefix
        self.address = address
        self.columns = columns
        self.hint = hint
        self.empty = empty
    }

    /// The search text by which the caller filters rows; empty to show all rows.
    public var search: String { address[prefix + "q"] }

    /// Renders the `rows` that matched the search, out of `total` unfiltered rows.
    ///
    /// Rows with equal sort keys keep their order.
    public func html(_ rows: [Row], of total: Int) -> HTML {
        let order = order(rows)
        // An offset past the end shows the last page.
        let last = max(0, rows.count - 1) / Self.pageRows * Self.pageRows
        let first = min(max(0, Int(address[prefix + "from"]) ?? 0), last)
        let shown = order.dropFirst(first).prefix(Self.pageRows).map { html(rows[$0]) }
        let body: HTML =
            shown.isEmpty
            ? (total == 0 ? empty : "<p>No matches.</p>")
            : """
            <table role="table" aria-labelledby="\(id)-title"><thead role="rowgroup"><tr role="row">\(head)</tr></thead>
            <tbody role="rowgroup">\(shown)</tbody></table>
            """
        return "\(form(rows.count, of: total))\(body)\(pager(first, last, of: rows.count))"
    }

    // MARK: Order

    /// The sort column, and whether its default direction is reversed.
    private var sorting: (column: Column, isReversed: Bool)? {
        let name = address[prefix + "sort"]
        let isReversed = name.hasPrefix("-")
        let wanted = isReversed ? String(name.dropFirst()) : name
        let column = columns.first { $0.order != nil && $0.name == wanted }
        return (column ?? columns.first { $0.order != nil }).map {
            ($0, column != nil && isReversed)
        }
    }

    /// Returns the indices of `rows` in display order.
    func order(_ rows: [Row]) -> [Int] {
        guard let (column, isReversed) = sorting else { return Array(rows.indices) }
        let isRising = column.isRising != isReversed
        switch column.order {
        case .number(let key): return places(of: rows.map(key), isRising)
        case .text(let key): return places(of: rows.map(key), isRising)
        case nil: return Array(rows.indices)
        }
    }

    // MARK: Markup

    private var head: [HTML] {
        let sorting = sorting
        return columns.enumerated().map { place, column in
            let kind: HTML = column.isNumber && place > 0 ? #" class="number""# : ""
            guard column.order != nil else {
                return #"<th role="columnheader" scope="col"\#(kind)>\#(column.title)</th>"#
            }
            let isSorted = sorting?.column.name == column.name
            let isReversed = isSorted && sorting?.isReversed == true
            let isRising = column.isRising != isReversed
            let link = address.link(
                [
                    prefix + "sort": (isSorted && !isReversed ? "-" : "") + column.name,
                    prefix + "from": "",
                ], to: id)
            let state: HTML =
                isSorted ? #" aria-sort="\#(isRising ? "ascending" : "descending")""# : ""
            let mark = isSorted ? (isRising ? " ▲" : " ▼") : ""
            return """
                <th role="columnheader" scope="col"\(kind)\(state)><a href="\(link)">\(column.title)\
                <span aria-hidden="true">\(mark)</span></a></th>
                """
        }
    }

    private func html(_ row: Row) -> HTML {
        let cells = columns.enumerated().map { place, column -> HTML in
            if place == 0 {
                return #"<th role="rowheader" scope="row">\#(column.cell(row))</th>"#
            }
            let kind: HTML = column.isNumber ? #" class="number""# : ""
            return
                #"<td role="cell" data-label="\#(column.title)"\#(kind)>\#(column.cell(row))</td>"#
        }
        return "<tr role=\"row\">\(cells)</tr>\n"
    }

    private func form(_ found: Int, of total: Int) -> HTML {
        // A few rows need no search.
        guard let hint, total > Self.fewRows || !search.isEmpty else { return "" }
        let names = [prefix + "q", prefix + "from"]
        let all = HTML.number(total)
        return """
            <form role="search" action="#\(id)">\(address.hidden(except: names))
            <label for="\(id)-q">\(hint)</label>
            <input id="\(id)-q" type="search" name="\(prefix)q" value="\(search)"><button>Find</button>
            <output>\(search.isEmpty ? "\(all) total" : "\(HTML.number(found)) of \(all)")</output></form>
            """
    }

    private func pager(_ first: Int, _ last: Int, of count: Int) -> HTML {
        guard last > 0 else { return "" }
        func link(_ title: String, _ place: Int) -> HTML {
            guard place != first, (0...last).contains(place) else { return "" }
            let target = address.link([prefix + "from": place == 0 ? "" : "\(place)"], to: id)
            return #" <a href="\#(target)">\#(title)</a>"#
        }
        let end = min(first + Self.pageRows, count)
        return """
            <nav aria-label="Pages of \(id)"><span>\(HTML.number(first + 1)) to \(HTML.number(end)) of \
            \(HTML.number(count))</span>\(link("First", 0))\(link("Previous", first - Self.pageRows))\
            \(link("Next", first + Self.pageRows))\(link("Last", last))</nav>
            """
    }
}

/// Returns the indices of `keys` in stable sorted order.
///
/// This is a free function so that it is specialized per key type, which matters at 100,000 rows.
private func places<Key: Comparable>(of keys: [Key], _ isRising: Bool) -> [Int] {
    keys.indices.sorted { isRising ? keys[$0] < keys[$1] : keys[$1] < keys[$0] }
}
