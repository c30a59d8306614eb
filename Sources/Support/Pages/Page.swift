import Digests

/// An HTML status page: overall health first, then issues with their remedies, then details.
public struct Page: Sendable {
    /// A part of a page with a title.
    public struct Section: Sendable {
        let id, title: String
        let body: HTML
        /// Whether the reader has to open the section.
        private(set) var isFolded = false

        /// Creates a section whose HTML anchor is `id`.
        public init(id: String, title: String, body: HTML) {
            self.id = id
            self.title = title
            self.body = body
        }

        /// Returns the section folded away, unless the reader has searched, sorted or paged the
        /// table whose parameters have a prefix.
        package func folded(if isMinor: Bool, unlessUsed prefix: String, in address: TableQuery)
            -> Section
        {
            var section = self
            section.isFolded =
                isMinor && TableQuery.fields.allSatisfy { address[prefix + $0].isEmpty }
            return section
        }

        var html: HTML {
            let heading: HTML = #"<h2 id="\#(id)-title">\#(title)</h2>"#
            let content: HTML =
                isFolded
                ? "<details><summary>\(heading)</summary>\(body)</details>" : "\(heading)\(body)"
            return "<section id=\"\(id)\" aria-labelledby=\"\(id)-title\">\n\(content)</section>\n"
        }
    }

    /// The page title, such as `weed master 10.0.0.1:9333`.
    public var name: String
    /// The health issues, most severe first.
    public var healthIssues: [HealthIssue]
    /// The headline to show if no issue affects files.
    public var verdict: String
    /// The content shown below the headline and the issues.
    public var summary: HTML
    /// Key figures, as label and value.
    public var facts: [(String, String)]
    /// The detail sections.
    public var sections: [Section]
    /// The footer text.
    public var footer: String
    /// Whether the page reloads its content every few seconds.
    package var refreshes = true
    /// Whether the headline is marked as a failure although there is no health issue.
    package var isFailure = false

    /// The headline in place of the worst issue's effect, if there are problems.
    package var alarm: String?
    /// The content between the headline and the issues.
    package var lead: HTML = ""

    /// Creates a page and sorts its health issues by severity.
    public init(
        _ name: String, healthIssues: [HealthIssue], verdict: String, summary: HTML = "",
        facts: [(String, String)] = [], sections: [Section], footer: String
    ) {
        self.name = name
        self.healthIssues = healthIssues.enumerated()
            .sorted { ($0.element.effect, $0.offset) < ($1.element.effect, $1.offset) }
            .map(\.element)
        self.verdict = verdict
        self.summary = summary
        self.facts = facts
        self.sections = sections
        self.footer = footer
    }

    /// The complete HTML document.
    public var html: HTML {
        let title = "\(count > 0 ? "(\(count)) " : "")\(name)"
        let parts = sections.map(\.html)
        let script: HTML = refreshes ? "<script>\(Page.script)</script>" : ""
        // Links send no referrer, because the address of a page may contain a file id.
        return """
            <!doctype html>
            <html lang="en"><head><meta charset="utf-8">
            <meta http-equiv="Content-Security-Policy" content="\(Page.policy)">
            <meta name="referrer" content="no-referrer">
            <meta name="viewport" content="width=device-width, initial-scale=1">
            <title>\(title)</title><link rel="icon" href="/favicon.ico">
            <style>\(Page.style)</style></head><body>
            <header><p>\(name)</p><p>as of <time>\(LocalTime.text())</time></p></header>
            <p id="lost" role="alert" hidden>No response since <time></time>: this page is out of date.</p>
            <main>\(contents)\(state)\(parts)</main>
            <footer><p>\(footer)</p><noscript><p>Reload this page to update it.</p></noscript></footer>
            \(script)</body></html>

            """
    }

    /// The links to the sections, which stay in view.
    private var contents: HTML {
        guard sections.count > 2 else { return "" }
        let links = sections.map { section -> HTML in
            ##"<a href="#\##(section.id)">\##(section.title)</a>"##
        }
        return
            ##"<nav id="contents" aria-label="Sections"><a href="#top">Health</a>\##(links)</nav>"##
    }

    /// The number of issues that need an operator's attention.
    private var count: Int { healthIssues.count { $0.effect < .note } }

    private var state: HTML {
        let warning = healthIssues.first(where: \.isProminent)
        let worst = min(
            healthIssues.map(\.effect).min() ?? .note,
            isFailure || warning != nil ? .attention : .note)
        let things = count == 1 ? "1 problem found" : "\(count) problems found"
        let head =
            if let alarm, count > 0 { "\(alarm). \(things)" } else if let bad = worst.verdict {
                "\(bad): \(things)"
            } else if count > 0 {
                "\(verdict); \(things)"
            } else if let warning { "\(verdict). \(warning.title)" } else { verdict }
        let cards = healthIssues.map(\.html)
        let facts = facts.map { name, value -> HTML in
            "<div><dt>\(name)</dt><dd>\(value)</dd></div>"
        }
        return """
            <div class="verdict \(worst.rawValue)" role="status"><h1>\(head)</h1>\(lead)</div>
            \(cards.isEmpty ? "" : "<ol class=\"troubles\">\(cards)</ol>" as HTML)\(summary)
            \(facts.isEmpty ? "" : "<dl>\(facts)</dl>" as HTML)
            """
    }

    /// The Content Security Policy, which allows only the page's own script to run.
    private static let policy = """
        default-src 'none'; base-uri 'none'; form-action 'self'; connect-src 'self'; img-src 'self'; \
        style-src 'unsafe-inline'; \
        script-src 'sha256-\(Base64.encode(HashFunction.sha256.digest(Array(script.markup.utf8))))'
        """

    /// The favicon, a leaf in SVG.
    public static let icon = """
        <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16"><path fill="#3a7d44" \
        d="M2 14C2 6 7 2 14 2c0 7-4 12-12 12z"/></svg>
        """
}
