import Model

/// The query parameters that hold the search text, sort order and first row of a page's tables.
///
/// Each table has its own parameter prefix. Its links and forms preserve the parameters of the
/// other tables.
public struct TableQuery: Sendable, Hashable {
    /// The length to which parameter values are truncated.
    static let valueLimit = 200
    /// The parameter names of a table, without its prefix.
    static let fields = ["q", "sort", "from"]

    private var values: [String: String] = [:]

    /// Reads the parameters of the tables with the given prefixes.
    public init(prefixes: [String], _ parameter: (String) -> String?) {
        for prefix in prefixes {
            for field in TableQuery.fields {
                guard let value = parameter(prefix + field), !value.isEmpty else { continue }
                values[prefix + field] = String(value.prefix(TableQuery.valueLimit))
            }
        }
    }

    subscript(name: String) -> String { values[name] ?? "" }

    /// Returns a link to the table `id` on the same page, with `changes` applied to the query.
    func link(_ changes: [String: String], to id: String) -> String {
        let pairs = values.merging(changes) { $1 }.filter { !$0.value.isEmpty }
            .sorted { $0.key < $1.key }
            .map { "\($0.key)=\(TableQuery.escaped($0.value))" }
        return "?\(pairs.joined(separator: "&"))#\(id)"
    }

    /// Returns hidden form inputs that preserve all parameters except `names`.
    func hidden(except names: [String]) -> [HTML] {
        values.filter { !names.contains($0.key) }.sorted { $0.key < $1.key }.map { name, value in
            #"<input type="hidden" name="\#(name)" value="\#(value)">"#
        }
    }

    private static func escaped(_ text: String) -> String {
        PercentEncoding.encode(text.utf8) { $0.isAlphanumeric || "-._".utf8.contains($0) }
    }
}
