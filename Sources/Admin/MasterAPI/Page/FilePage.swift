import Access
import Allocation
import Cluster
import ClusterClient
import HTTPClient
import Master
import Model
import Pages
import Platform
import ReplicaControl

/// The page that shows which replicas have a file.
///
/// Its caller has named the cookie, and is admitted and so can get a read token.
enum FilePage {
    static let form: HTML = """
        <form role="search" action="/ui/file"><label for="fid">File id</label>
        <input id="fid" name="fid" required autocomplete="off"><button>Look up</button></form>
        """

    static func html(
        _ core: MasterCore, id text: String, _ checks: FileChecks, _ client: HTTPClient,
        _ address: TableQuery
    )
        async throws(PageFailure) -> HTML
    {
        // The error does not quote the text, because a mistyped id would escape the cookie mask.
        guard let id = try? FileID(String(text.filter { !$0.isWhitespace }.prefix { $0 != "." }))
        else {
            throw PageFailure(
                400, "This is not a file id",
                "A file id is a volume id, a comma, and 9 to 24 hexadecimal digits.")
        }
        let (view, volume) = try VolumePage.find(id.volume, core)
        let findings = try await checks.check(id, in: volume.set, view)
        let members = findings.filter { $0.role == .member }.map(\.status.file)
        guard volume.set.row.stage != .converting, !volume.set.hasOnlyShards
        else {
            throw PageFailure(
                503, "Volume \(id.volume) has no replica to check", "See the cluster's status.")
        }
        var (headline, isGood) =
            volume.set.row.stage == .deleted
            ? ("The volume of this file was deleted", false)
            : verdict(members, wanted: volume.set.wanted)
        // The members of an encoded volume read the same shards, and so are no separate copies.
        if isGood, let base = volume.set.base {
            headline = "This \(base.encoding.adjective) file is intact"
        }
        var page = StatusPage.frame(core, about: CookieMask.text("File \(id)"), verdict: headline)
        // A refresh would make every replica read the file again.
        page.isFailure = !isGood
        page.refreshes = false
        page.summary = StatusPage.navigation(core, VolumePage.link(id.volume, "Volume "))
        let holder = findings.first {
            if case .there = $0.status.file { $0.role == .member } else { false }
        }
        if let server = holder.flatMap({ view.topology.server(at: $0.url) }) {
            await describe(
                id, on: server, token: core.policy.readTokens.sign("\(id)"), client, in: &page)
        }
        let body = table(address).html(findings, of: findings.count)
        page.sections = [Page.Section(id: "replicas", title: "Replicas", body: body)]
        return page.html
    }

    /// Adds what a reader of the file would see, and the link to it.
    private static func describe(
        _ id: FileID, on server: ServerNode, token: String?, _ client: HTTPClient,
        in page: inout Page
    ) async {
        let address = server.url
        let query = token.map { "jwt=\($0)" } ?? ""
        let response = try? await client.send {
            var request = ClientRequest(
                address: address, head: ClientRequest.head("HEAD", "/\(id)?\(query)", to: address))
            request.isHead = true
            request.timeout = .seconds(5)
            return request
        }
        let details = response.flatMap { $0.status == 200 ? FileDetails($0.head) : nil }
        if details?.isChunked != false {
            page.summary += """
                <p>\(details == nil ? "If this file was uploaded in chunks," : "This file is in chunks, and") \
                only its manifest was checked. Download the file to check the chunks.</p>
                """
        }
        guard let details,
            let url = PublicURL(server: server.publicURL)?.url(path: "/\(id)", query: query)
        else { return }
        page.summary += #"<p><a id="file" href="\#(url)">Open the file</a></p>"#
        page.facts = [
            ("Name", details.name.map(PathText.shown) ?? "none"), ("Type", details.type ?? "none"),
            ("Size", Quantity.size(details.size)),
        ]
    }

    /// Returns the headline for the members' responses, and whether it is good news.
    static func verdict(_ files: [FoundFile], wanted: Int) -> (String, Bool) {
        let checksums = files.compactMap { file -> UInt32? in
            if case .there(_, let checksum, _) = file { checksum } else { nil }
        }
        guard !checksums.isEmpty else {
            let isAbsent = !files.isEmpty && files.allSatisfy { $0 == .missing }
            return (
                isAbsent ? "No file has this id" : "No intact copy of this file was found", false
            )
        }
        guard Set(checksums).count == 1 else { return ("The copies of this file differ", false) }
        let all = max(wanted, files.count)
        if all == 1 { return ("The only copy of this file is intact", true) }
        let verb = checksums.count == 1 ? "is" : "are"
        return (
            "\(checksums.count) of \(all) copies of this file \(verb) intact",
            checksums.count == all
        )
    }

    private static func table(_ address: TableQuery) -> Table<FileChecks.Finding> {
        typealias Column = Table<FileChecks.Finding>.Column
        return Table(
            "replicas", prefix: "r-", at: address,
            columns: [
                Column("Server") { StatusPage.link(toServer: $0.url) },
                Column("File") { result($0.status.file) },
                Column("Role") { "\(RoleName($0.role).rawValue)" },
                Column("Stored size") { finding in
                    guard case .there(_, _, let size) = finding.status.file else { return "" }
                    return "\(Quantity.size(UInt64(size)))"
                },
                Column("Modified") { finding in
                    let time = Int64(clamping: finding.status.modified)
                    guard time > 0, time <= UInt32.max else { return "" }
                    return
                        "\(LocalTime.text(secondsAgo: Int64(clamping: WallClock.seconds) - time))"
                },
                Column("TTL") { $0.status.ttl.isNone ? "" : "\($0.status.ttl)" },
            ])
    }

    /// A replica's error may name the true cookie of a file that was looked up with a wrong one.
    private static func result(_ file: FoundFile) -> HTML {
        switch file {
        case .there: "intact"
        case .missing: "not found"
        case .unreadable(let reason):
            "<strong>cannot be read</strong><small>\(CookieMask.text(reason))</small>"
        case .unreachable(let reason):
            "<strong>no response</strong><small>\(CookieMask.text(reason))</small>"
        }
    }
}
