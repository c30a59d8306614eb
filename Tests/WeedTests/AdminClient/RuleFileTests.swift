import AdminClient
import ClusterClient
import Testing

@Suite struct RuleFileTests {
    @Test(arguments: [
        ("[\r\n{}\r\n{}]", ": see line 3"),
        ("[\n{\"collection\": \"a,\n\"ttl\": \"1d\"}]", ": see line 2"),
        ("[\n{},\n", ": see line 3"), ("{}", ""),
    ])
    func aSyntaxErrorHasItsLine(text: String, place: String) {
        let failure = #expect(throws: ClientFailure.self) {
            try RuleFile.parse(Array(text.utf8), of: "rules.json")
        }
        #expect(failure?.description.hasSuffix("-o json` prints" + place) == true)
    }
}
