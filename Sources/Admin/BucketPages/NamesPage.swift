package import BucketMessages
package import HTTPClient
package import Master
package import Model
package import Pages
import Platform

/// One page of the names in a bucket that have a prefix, with `/` as the separator of folders.
package struct NamesPage {
    private static let nameLimit = 1024
    /// How long one of the bucket's servers may take.
    private static let timeout = Duration.seconds(5)
    private static let slash = UInt8(ascii: "/")

    private let bucket: BucketName
    private var query = ListQuery()

    package init(_ bucket: BucketName, prefix: String = "", after: String = "") {
        self.bucket = bucket
        query.prefix = Array(prefix.utf8)
        query.after = Array(after.utf8)
        query.delimiter = [Self.slash]
        query.limit = Table<ListedName>.pageRows
    }

    /// Returns a link to a page; names go into its query, where no browser resolves `..`.
    func link(_ text: String, prefix: [UInt8] = [], after: [UInt8] = []) -> HTML {
        let parameters = [("prefix", prefix), ("after", after)].filter { !$1.isEmpty }.map {
            "&\($0)=" + PercentEncoding.encode($1) { $0.isAlphanumeric }
        }
        return
            #"<a href="/ui/bucket?bucket=\#(bucket)\#(parameters.joined())"><bdi>\#(text)</bdi></a>"#
    }

    /// Adds the names to a page, as the first of the bucket's servers that answers lists them.
    package func fill(_ page: inout Page, _ core: MasterCore, _ client: HTTPClient)
        async throws(BucketError)
    {
        guard max(query.prefix.count, query.after.count) <= Self.nameLimit else {
            throw BucketError(.tooLarge, "a name or prefix can have \(Self.nameLimit) bytes")
        }
        guard let view = core.leaderView else { throw BucketError(.unavailable, core.whyNotLeader) }
        let place = try view.find(bucket)
        let request = HostRequest(.list(query), in: place.volume, of: bucket)
        var failures: [String] = []
        for server in place.servers {
            do {
                let reply = try await request.send(to: server, core, client, timeout: Self.timeout)
                page.refreshes = false
                page.sections = [Page.Section(id: "names", title: "Names", body: html(reply))]
                return
            } catch {
                failures.append("\(server): \(error)")
            }
        }
        throw BucketError(
            .unavailable,
            (["no server has listed volume \(place.volume)"] + failures).joined(separator: "; "))
    }

    /// Returns a name as text, which is quoted if it has characters that a page would not show.
    private static func shown(_ name: [UInt8]) -> String {
        let text = String(decoding: name, as: UTF8.self)
        return name.contains { $0 < 0x20 || $0 == 0x7f } ? text.debugDescription : text
    }

    private func html(_ reply: HostReply) -> HTML {
        typealias Column = Table<ListedName>.Column
        let now = Int64(clamping: WallClock.seconds)
        let table = Table(
            "names", prefix: "", at: TableQuery(prefixes: []) { _ in nil },
            columns: [
                Column("Name") {
                    $0.summary == nil
                        ? link(Self.shown($0.name), prefix: $0.name)
                        : "<bdi>\(Self.shown($0.name))</bdi>"
                },
                Column("Size") { "\($0.summary.map { Quantity.size($0.size) } ?? "")" },
                Column("Modified") { name in
                    let age = name.summary.map { now - Int64($0.modified / 1000) }
                    return "\(age.map { LocalTime.text(secondsAgo: $0) } ?? "")"
                },
            ])
        let prefix = String(decoding: query.prefix, as: UTF8.self)
        var links: [HTML] = []
        if !query.prefix.isEmpty {
            let end = query.prefix.dropLast().lastIndex(of: Self.slash) ?? -1
            links.append("\(link("Up", prefix: Array(query.prefix.prefix(end + 1)))) ")
        }
        if !query.after.isEmpty { links.append("\(link("First", prefix: query.prefix)) ") }
        if reply.isTruncated, let last = reply.names.last {
            links.append(link("Next", prefix: query.prefix, after: last.name))
        }
        return """
            <form role="search" action="/ui/bucket"><input type="hidden" name="bucket" value="\(bucket)">
            <label for="prefix">Name begins with</label>
            <input id="prefix" type="search" name="prefix" value="\(prefix)"><button>Find</button></form>
            \(table.html(reply.names, of: reply.names.count))<nav aria-label="Pages of names">\(links)</nav>
            """
    }
}
