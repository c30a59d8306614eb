import AdminDocuments
import Model
import ReplicaControl
import Testing

/// A query such as `kind=repair&volumeId=3`, without escapes.
private struct Query: QueryParameters {
    struct Failure: Error, Equatable { var text: String }

    let text: String

    init(_ text: String) { self.text = text }

    init(_ pairs: [(String, String)]) { text = pairs.map { "\($0)=\($1)" }.joined(separator: "&") }

    subscript(_ name: String) -> String {
        let pair = text.split(separator: "&").first { $0.hasPrefix("\(name)=") }
        return String(pair?.dropFirst(name.count + 1) ?? "")
    }

    static func invalid(_ text: String, cause: CauseName?) -> Failure { Failure(text: text) }
}

/// Masters and commands of different releases exchange these queries, so they must not change.
@Suite struct RequestTests {
    @Test func everyJobArrivesAsItWasSent() throws {
        let cases: [(OperatorRequest, String)] = [
            (.repair, "repair&volumeId=3"),
            (.replication(.single), "replication&volumeId=3&replication=000"),
            (.migrate(diskType: "ssd"), "migrate&volumeId=3&disk=ssd"),
            (.remove(node: "a:1", isForced: false), "remove&volumeId=3&node=a:1&force=false"),
            (.remove(node: "a:1", isForced: true), "remove&volumeId=3&node=a:1&force=true"),
            (.discard(node: "a:1"), "discard&volumeId=3&node=a:1"),
            (.delete, "delete&volumeId=3"),
            (.merge(including: nil), "merge&volumeId=3"),
            (.merge(including: "a:1"), "merge&volumeId=3&node=a:1"),
            (.accept(node: nil), "accept&volumeId=3"),
            (.accept(node: "a:1"), "accept&volumeId=3&node=a:1"),
            (.forget, "forget&volumeId=3"),
            (.encode(nil, isForced: false, domain: nil), "encode&volumeId=3&force=false"),
            (
                .encode(ShardRatio(parsing: "4+2"), isForced: true, domain: .dataCenter),
                "encode&volumeId=3&force=true&shards=4+2&survive=dataCenter"
            ),
            (.tier, "tier&volumeId=3"),
            (.degrade, "degrade&volumeId=3"),
            (.decode(isForced: true), "decode&volumeId=3&force=true"),
            (.verifyShards, "verifyShards&volumeId=3"),
            (.discardShards, "discardShards&volumeId=3"),
            (.discardUpload, "discardUpload&volumeId=3"),
        ]
        var kinds: Set<String> = []
        for (request, text) in cases {
            let query = Query(request.query(for: 3))
            #expect(query.text == "kind=\(text)")
            #expect(try OperatorRequest(query) == request)
            #expect(try PlanRequest(query) == .job(request, 3))
            kinds.insert(query["kind"])
        }
        #expect(kinds == Set(OperatorRequest.Kind.allCases.map(\.rawValue)))
    }

    @Test func everyDryRunArrivesAsItWasSent() throws {
        let cases: [(PlanRequest, String)] = [
            (.job(.repair, 3), "repair&volumeId=3"),
            (.move(MoveRequest(3, from: nil, to: nil)), "move&volumeId=3"),
            (
                .move(MoveRequest(3, from: "a:1", to: "b:2")),
                "move&volumeId=3&source=a:1&target=b:2"
            ),
            (.drain(3, node: "a:1", directory: nil), "drain&volumeId=3&node=a:1"),
            (.drain(3, node: "a:1", directory: "/d"), "drain&volumeId=3&node=a:1&directory=/d"),
            (.placement(3, .single), "placement&volumeId=3&replication=000"),
            (.forgetServer(node: "a:1"), "forgetServer&node=a:1"),
        ]
        for (request, text) in cases {
            let query = Query(request.query)
            #expect(query.text == "kind=\(text)")
            #expect(try PlanRequest(query) == request)
        }
    }

    @Test(arguments: [
        ("kind=melt", "volumeId is required"),
        (
            "kind=melt&volumeId=3",
            "kind is required: repair, replication, migrate, remove, discard, delete, merge, "
                + "accept, forget, encode, tier, decode, verifyShards, discardShards, "
                + "discardUpload or degrade"
        ),
        ("kind=forgetServer", "node is required: the host:port of a volume server"),
        ("kind=remove&volumeId=3&force=1", "force must be true or false"),
        ("kind=migrate&volumeId=3", "disk is required: a disk type, such as hdd"),
        ("kind=placement&volumeId=3", "replication is required: three digits, such as 001"),
        (
            "kind=encode&volumeId=3&survive=fire",
            "survive must be server, rack or dataCenter, not \"fire\""
        ),
    ])
    func invalidQueriesAreRefused(query: String, text: String) {
        #expect(throws: Query.Failure(text: text)) { try PlanRequest(Query(query)) }
    }

    @Test func aPlusSignMayArriveAsASpace() throws {
        #expect(
            try OperatorRequest(Query("kind=encode&shards=4 2"))
                == .encode(ShardRatio(parsing: "4+2"), isForced: false, domain: nil))
    }
}
