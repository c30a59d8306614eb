import Digests
import Testing

@testable import Pages

@Suite("A page says first whether all is well")
struct PageTests {
    private func head(_ effects: HealthIssue.Effect...) -> String {
        let healthIssues = effects.map { HealthIssue($0, "title <\($0)>", remedy: "") }
        let page = Page(
            "weed", healthIssues: healthIssues, verdict: "All is well", sections: [], footer: "")
        let html = page.html.markup
        return html.split(separator: "<h1>")[1].split(separator: "</h1>")[0] + ""
    }

    @Test("The head tells the worst, and how much there is to do")
    func heads() {
        #expect(head() == "All is well")
        #expect(head(.note) == "All is well")
        #expect(head(.attention) == "All is well; 1 problem found")
        #expect(
            head(.note, .attention, .unwritable) == "Some files cannot be stored: 2 problems found"
        )
        #expect(head(.atRisk) == "Some files are at risk: 1 problem found")
        #expect(head(.atRisk, .unreadable) == "Some files cannot be read: 2 problems found")
    }

    @Test("The worst comes first, each with since when, why and what to do")
    func cards() {
        let page = Page(
            "weed",
            healthIssues: [
                HealthIssue(.note, "one", remedy: ""),
                HealthIssue(
                    .unreadable, "two", seconds: 7300, reasons: ["<why>"], remedy: "run `weed`"),
                HealthIssue(.attention, "three", remedy: ""),
            ], verdict: "", sections: [], footer: "")
        #expect(page.healthIssues.map(\.title) == ["two", "three", "one"])
        let html = page.html.markup
        #expect(html.contains("<title>(2) weed</title>"))
        #expect(
            html.contains(#"<li class="unreadable"><h2>two</h2><p class="since">for 2 h, since 20"#)
        )
        #expect(html.contains("<li>&lt;why&gt;</li>") && html.contains("run <code>weed</code>"))
        #expect((0..<25).map { "\($0)" }.limited.last == "and 5 more")
        #expect(["a"].limited == ["a"])
    }

    @Test("The browser runs the page's own script and no other")
    func policy() throws {
        let html = Page("weed", healthIssues: [], verdict: "", sections: [], footer: "").html.markup
        let script = try #require(
            html.split(separator: "<script>").last?.split(separator: "</script>").first)
        let digest = Base64.encode(HashFunction.sha256.digest(Array(script.utf8)))
        #expect(html.contains("script-src &#39;sha256-\(digest)&#39;"))
        #expect(html.contains("default-src &#39;none&#39;"))
    }
}
