import BucketMessages
import TestSupport
import Testing

@testable import BucketStorage
@testable import Needles

/// Prefixes, delimiters and markers, on an ordered index without a volume.
@Suite struct ListingTests {
    private static let uploads = [("a", 1), ("a", 2), ("a/x", 3), ("b", 4)] as [(String, UInt64)]

    private let directory: TemporaryDirectory
    private let table: OrderedIndex

    init() throws {
        directory = try TemporaryDirectory("listing")
        table = try OrderedIndex(path: directory.file("table"))
        func row(_ name: String, upload: UInt64?) -> OrderedIndex.Row {
            var record = NameRecord(upload == nil ? .object : .openUpload, tag: 1, modified: 2)
            record.name = Array(name.utf8)
            record.upload = upload.map { UploadID(time: $0, random: 0) }
            return OrderedIndex.Row(record, key: 3, fingerprint: 4)
        }
        let rows =
            ["a", "a!", "a/", "a/b", "a/c/d", "a/c/e", "a0", "b--c", "é"].map {
                row($0, upload: nil)
            }
            + Self.uploads.map { row($0, upload: $1) }
        // Every other row stays in memory, so that each listing merges both parts.
        for (number, row) in rows.enumerated() where number.isMultiple(of: 2) {
            try table.table.apply([row])
        }
        let recent = rows.enumerated().filter { !$0.offset.isMultiple(of: 2) }.map(\.element)
        table.apply(recent, through: .init(file: 1, offset: 8))
    }

    /// Shows a common prefix in brackets, and an upload with the time in its id.
    private func text(_ entries: [ListedName]) -> String {
        entries.map { entry in
            let name = String(decoding: entry.name, as: UTF8.self)
            guard let summary = entry.summary else { return "[\(name)]" }
            return summary.upload.map { "\(name)#\($0.time)" } ?? name
        }.joined(separator: " ")
    }

    /// Expects the same entries from pages of any size, of which only the last is not truncated.
    private func expect(_ first: ListQuery, lists expected: String) throws {
        for limit in [1, 2, 1000] {
            var query = first
            query.limit = limit
            var page = try table.list(query)
            var entries = page.names
            while page.isTruncated, entries.count < 100 {
                let last = try #require(page.names.last)
                query.after = last.name
                query.afterUpload = last.summary?.upload
                page = try table.list(query)
                #expect(!page.names.isEmpty)
                entries += page.names
            }
            #expect(text(entries) == expected, "pages of \(limit)")
        }
    }

    private func query(_ prefix: String, _ delimiter: String, _ marker: String) -> ListQuery {
        var query = ListQuery()
        query.prefix = Array(prefix.utf8)
        query.delimiter = Array(delimiter.utf8)
        query.after = Array(marker.utf8)
        return query
    }

    @Test(arguments: [
        ("", "", "", "a a! a/ a/b a/c/d a/c/e a0 b--c é"), ("", "/", "", "a a! [a/] a0 b--c é"),
        ("a/", "/", "", "a/ a/b [a/c/]"), ("a/c", "/", "", "[a/c/]"), ("b", "--", "", "[b--]"),
        ("b-", "--", "", "b--c"), ("c", "", "", ""), ("", "", "a/c/d", "a/c/e a0 b--c é"),
        ("", "", "a/bb", "a/c/d a/c/e a0 b--c é"), ("", "/", "a/", "a0 b--c é"),
        ("", "/", "a/b", "a0 b--c é"), ("a/c/", "", "a", "a/c/d a/c/e"), ("a/", "", "a0", ""),
        ("", "", "z", "é"), ("", "", "é", ""),
    ])
    func objects(prefix: String, delimiter: String, marker: String, expected: String) throws {
        try expect(query(prefix, delimiter, marker), lists: expected)
    }

    @Test(
        arguments: [
            ("", "", nil, "a#1 a#2 a/x#3 b#4"), ("/", "", nil, "a#1 a#2 [a/] b#4"),
            ("", "a", nil, "a/x#3 b#4"),
            ("", "a", 1, "a#2 a/x#3 b#4"), ("", "a", 0, "a#1 a#2 a/x#3 b#4"),
            ("", "", 2, "a#1 a#2 a/x#3 b#4"),
        ] as [(String, String, UInt64?, String)])
    func multipartUploads(delimiter: String, marker: String, upload: UInt64?, expected: String)
        throws
    {
        var query = query("", delimiter, marker)
        query.listsUploads = true
        query.afterUpload = upload.map { UploadID(time: $0, random: 0) }
        try expect(query, lists: expected)
    }

    @Test func aPageOfNoEntriesIsNotTruncated() throws {
        var query = ListQuery()
        query.limit = 0
        let page = try table.list(query)
        #expect(page.names.isEmpty && !page.isTruncated)
    }
}
