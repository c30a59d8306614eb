internal import Digests
internal import Log

/// A page for people: first whether all is well and what to do if not, then everything else.
public struct Page: Sendable {
    /// A part of a page with a title.
    public struct Section: Sendable {
        let id, title: String
        let body: HTML

        /// A part of a page.
        public init(id: String, title: String, body: HTML) {
            (self.id, self.title, self.body) = (id, title, body)
        }
    }

    /// What it is about: `weed master 10.0.0.1:9333`.
    public var name: String
    /// What is wrong.
    public var troubles: [Trouble]
    /// Its head when nothing is.
    public var verdict: String
    /// What stands below the head.
    public var summary: HTML
    /// Numbers that say how large all this is, with what they count.
    public var facts: [(String, String)]
    /// Everything else.
    public var sections: [Section]
    /// What stands at the end.
    public var footer: String

    /// A page.
    public init(
        _ name: String, troubles: [Trouble], verdict: String, summary: HTML = "",
        facts: [(String, String)] = [], sections: [Section], footer: String
    ) {
        self.name = name
        self.troubles = troubles.enumerated()
            .sorted { ($0.element.effect, $0.offset) < ($1.element.effect, $1.offset) }
            .map(\.element)
        self.verdict = verdict
        self.summary = summary
        self.facts = facts
        self.sections = sections
        self.footer = footer
    }

    /// What a browser gets.
    public var html: HTML {
        let title = "\(count > 0 ? "(\(count)) " : "")\(name)"
        let parts = sections.map { section -> HTML in
            """
            <section id="\(section.id)" aria-labelledby="\(section.id)-title">
            <h2 id="\(section.id)-title">\(section.title)</h2>\(section.body)</section>

            """
        }
        return """
            <!doctype html>
            <html lang="en"><head><meta charset="utf-8">
            <meta http-equiv="Content-Security-Policy" content="\(Page.policy)">
            <meta name="viewport" content="width=device-width, initial-scale=1">
            <title>\(title)</title><link rel="icon" href="/favicon.ico">
            <style>\(Page.style)</style></head><body>
            <header><p>\(name)</p><p>as of <time>\(Logger.localTime().prefix(19))</time></p></header>
            <p id="lost" role="alert" hidden>No response since <time></time>: this page is out of date.</p>
            <main>\(state)\(parts)</main>
            <footer><p>\(footer)</p><noscript><p>Reload this page to update it.</p></noscript></footer>
            <script>\(Page.script)</script></body></html>

            """
    }

    /// How many things need somebody.
    private var count: Int { troubles.count { $0.effect < .note } }

    private var state: HTML {
        let worst = troubles.first?.effect ?? .note
        let things = count == 1 ? "1 problem found" : "\(count) problems found"
        let head =
            if let bad = worst.verdict { "\(bad): \(things)" } else if count > 0 {
                "\(verdict); \(things)"
            } else { verdict }
        let cards = troubles.map(\.html)
        let facts = facts.map { name, value -> HTML in
            "<div><dt>\(name)</dt><dd>\(value)</dd></div>"
        }
        return """
            <div class="verdict \(worst.rawValue)" role="status"><h1>\(head)</h1></div>
            \(cards.isEmpty ? "" : "<ol class=\"troubles\">\(cards)</ol>" as HTML)\(summary)
            \(facts.isEmpty ? "" : "<dl>\(facts)</dl>" as HTML)
            """
    }

    /// Scripts of nobody else run, whatever got into the page.
    private static let policy = """
        default-src 'none'; base-uri 'none'; form-action 'self'; connect-src 'self'; img-src 'self'; \
        style-src 'unsafe-inline'; \
        script-src 'sha256-\(Base64.encode(HashFunction.sha256.digest(Array(script.markup.utf8))))'
        """

    /// A leaf; small enough to be part of the program.
    public static let icon = """
        <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16"><path fill="#3a7d44" \
        d="M2 14C2 6 7 2 14 2c0 7-4 12-12 12z"/></svg>
        """
}
