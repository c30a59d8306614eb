import Testing

@testable import Pages

@Suite("Tables that links sort and a form searches")
struct TableTests {
    private struct Row {
        var id: UInt64
        var name: String
    }

    private func table(_ query: [String: String], prefix: String = "t-") -> Table<Row> {
        let address = TableQuery(prefixes: ["t-", ""]) { query[$0] }
        return Table(
            "things", prefix: prefix, at: address, find: "Name",
            columns: [
                .init("Number", "id", number: { $0.id }, rising: true) { "\($0.id)" },
                .init("Name", "name", by: { $0.name }) { "\($0.name)" },
                .init("Size", "size", number: { $0.id % 10 }) { "\($0.id % 10)" },
                .init("Plain") { _ in "" },
            ])
    }

    private let rows = (1...250).map { Row(id: $0, name: $0 % 2 == 0 ? "even" : "odd") }

    private func ids(_ query: [String: String]) -> [UInt64] {
        table(query).order(rows).prefix(3).map { rows[$0].id }
    }

    @Test("Numbers begin with the largest, texts with the first, and a minus turns that round")
    func order() {
        #expect(ids([:]) == [1, 2, 3])
        #expect(ids(["t-sort": "-id"]) == [250, 249, 248])
        #expect(ids(["t-sort": "size"]) == [9, 19, 29])
        #expect(ids(["t-sort": "-size"]) == [10, 20, 30])
        #expect(ids(["t-sort": "name"]) == [2, 4, 6])
        #expect(ids(["t-sort": "-name"]) == [1, 3, 5])
        for unknown in ["", "-", "nothing", "-nothing", "Plain", "t-"] {
            #expect(ids(["t-sort": unknown]) == [1, 2, 3], "\(unknown)")
        }
    }

    @Test("A hundred rows at a time, and no row beyond the last page")
    func paging() {
        func page(_ from: String) -> String { table(["t-from": from]).html(rows, of: 300).markup }
        for (from, text) in [
            ("", "1 to 100 of 250"), ("100", "101 to 200 of 250"), ("200", "201 to 250 of 250"),
            ("9999999", "201 to 250 of 250"), ("-5", "1 to 100 of 250"), ("x", "1 to 100 of 250"),
        ] {
            #expect(page(from).contains("<span>\(text)</span>"), "\(from)")
        }
        #expect(
            page("100").contains(##"<a href="?#things">First</a> <a href="?#things">Previous</a>"##)
        )
        #expect(page("100").contains(##"<a href="?t-from=200#things">Next</a>"##))
        #expect(!page("200").contains("Next") && !page("").contains("Previous"))
        #expect(!table([:]).html(Array(rows.prefix(100)), of: 100).markup.contains("<nav"))
    }

    @Test("Links and the form keep what is asked of the other tables, as text")
    func address() {
        let hostile = "\"><script>&=#ä"
        let query = ["q": hostile, "from": "300", "t-q": hostile, "t-from": "100", "x": "1"]
        let page = table(query).html(rows, of: 250).markup
        let encoded = "%22%3E%3Cscript%3E%26%3D%23%C3%A4"
        #expect(
            page.contains("?from=300&amp;q=\(encoded)&amp;t-q=\(encoded)&amp;t-sort=-id#things"))
        #expect(page.contains(#"<input type="hidden" name="from" value="300">"#))
        #expect(page.contains(#"name="t-q" value="&#34;&gt;&lt;script&gt;&amp;=#ä""#))
        #expect(!page.contains("<script") && !page.contains(#"name="x""#))
        let long = table(["t-q": String(repeating: "a", count: 100_000)])
        #expect(long.search.count == TableQuery.valueLimit)
    }

    @Test("Assistive programs hear how a table is sorted, and an empty one says what to do")
    func words() {
        let page = table(["t-sort": "size"]).html(rows, of: 250).markup
        #expect(
            page.contains(
                #"class="number" aria-sort="descending"><a href="?t-sort=-size#things">Size"#))
        #expect(page.components(of: "aria-sort") == 1)
        #expect(page.contains(#"<th role="columnheader" scope="col">Plain</th>"#))
        #expect(table(["t-q": "x"]).html([], of: 250).markup.contains("No matches."))
        #expect(table([:]).html([], of: 0).markup == "<p>None.</p>")
    }
}

extension String {
    /// How often a text is in it.
    fileprivate func components(of text: String) -> Int { ranges(of: text).count }
}
