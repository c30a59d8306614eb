import Log
import Testing

@testable import Pages

@Suite("Text stays text")
struct HTMLTests {
    private static let hostile = "</td><script>alert('x')</script>\"&\u{0}\n"

    @Test("What is put into a page is text, and pieces of a page are not")
    func interpolation() {
        let safe = "&lt;/td&gt;&lt;script&gt;alert(&#39;x&#39;)&lt;/script&gt;&#34;&amp;\u{fffd} "
        let piece: HTML = "<b>\(Self.hostile)</b>"
        #expect(piece.markup == "<b>\(safe)</b>")
        #expect(
            ("\(piece), \([piece, piece]), \(7)" as HTML).markup == "<b>\(safe)</b>, "
                + "<b>\(safe)</b><b>\(safe)</b>, 7")
        #expect(HTML.escape("3 %, ä, 日本") == "3 %, ä, 日本")
        #expect(
            HTML(commands: "run `weed <x>` now").markup == "run <code>weed &lt;x&gt;</code> now")
        #expect(
            HTML(commands: #"it's `rm 'a`b'\''c'` now"#).markup
                == #"it&#39;s <code>rm &#39;a`b&#39;\&#39;&#39;c&#39;</code> now"#)
    }

    @Test("Thousands are set apart")
    func numbers() {
        #expect(
            [0, 999, 1000, 1_234_567].map { HTML.number($0) } == ["0", "999", "1,000", "1,234,567"])
        #expect(HTML.number(-123) == "-123" && HTML.number(-1234) == "-1,234")
    }

    @Test("A bar shows what is full and how much of that is garbage, and never more than there is")
    func bars() {
        #expect(
            HTML.bar(0.5, garbage: 0.2).markup.contains(
                "width:30%\"></i><i class=\"waste\" style=\"width:20%"))
        #expect(
            HTML.bar(7, garbage: 9).markup.contains(
                "width:0%\"></i><i class=\"waste\" style=\"width:100%"))
        #expect(HTML.bar(-1).markup.contains("class=\"bar\""))
        #expect(HTML.disk(0.9, garbage: 0).markup.contains("class=\"bar full\""))
        #expect(!HTML.bar(0.9).markup.contains("full"))
    }

    @Test("The newest events come first, and old ones go")
    func events() {
        let log = EventLog()
        #expect(log.section.body.markup == "<p>No recent events.</p>")
        for number in 0...EventLog.limit {
            log.add(
                Logger.Event(
                    time: "2026-01-01 10:00:00.000", level: .info, text: "event <\(number)>"))
        }
        log.add(Logger.Event(time: "", level: .debug, text: "noise"))
        let text = log.section.body.markup
        #expect(
            text.hasPrefix(
                "<ol><li><time>2026-01-01 10:00:00</time> <span>Event &lt;50&gt;.</span></li>"))
        #expect(
            text.contains("&lt;1&gt;") && !text.contains("&lt;0&gt;") && !text.contains("noise"))
        #expect(text.contains("&lt;46&gt;.</span></li></ol><details><summary>45 earlier events<"))
    }

    @Test(
        "Events are sentences",
        arguments: [
            ("bucket created", ["bucket": "photos"], "Bucket photos was created."),
            (
                "volume server connected", ["url": "a:1", "volumes": "3"],
                "Volume server a:1 connected (volumes: 3)."
            ),
            (
                "volume growth failed", ["error": "no room"],
                "Volume growth failed (error: no room)."
            ),
            (
                "the rule of a collection was changed",
                ["collection": "a", "from": "", "to": "-ttl=1d"],
                "The rule of collection a was changed (to: -ttl=1d)."
            ),
            ("data/1.dat is gone: start with -dir=b", [:], "data/1.dat is gone: start with -dir=b"),
        ] as [(String, [String: String], String)])
    func sentences(message: String, metadata: [String: String], sentence: String) {
        let log = EventLog()
        Logger(sink: { _ in }).heard(by: log.add).info(message, metadata: metadata)
        #expect(log.section.body.markup.contains("<span>\(sentence)</span>"))
    }

    @Test("A folded section is open while its table is in use")
    func folding() {
        let section = Page.Section(id: "volumes", title: "Volumes", body: "")
        for (used, isFolded) in [("b-sort", true), ("v-sort", false), ("v-q", false)] {
            let address = TableQuery(prefixes: ["b-", "v-"]) { $0 == used ? "x" : nil }
            let html = section.folded(if: true, unlessUsed: "v-", in: address).html
            #expect(html.markup.contains("<details>") == isFolded)
        }
    }
}
