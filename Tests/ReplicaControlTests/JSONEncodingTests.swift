import Model
import ReplicaControl
import Testing

@Suite struct JSONEncodingTests {
    private struct Empty: Encodable {}

    private struct Inner: Encodable {
        var text = "<a>"
        var absent: Int?
    }

    private struct Document: Encodable {
        var z = true
        var small: Int8 = -8
        var id: UInt32? = 7
        var large = UInt64.max
        var share = 0.25
        var half: Float = 0.5
        var inner = Inner()
        var lists = [[1, 2], []]
        var gaps: [Inner?] = [nil, Inner(absent: -1)]
        var empty = Empty()
        var state = Reported(JobState.done)
    }

    private let fields =
        #""z":true,"small":-8,"id":7,"large":18446744073709551615,"share":0.25,"half":0.5,"#
        + #""inner":{"text":"\u003ca\u003e"},"lists":[[1,2],[]],"#
        + #""gaps":[null,{"text":"\u003ca\u003e","absent":-1}],"empty":{},"state":"done""#

    @Test func propertiesKeepTheirOrderAndNilIsOmitted() {
        var json = JSONWriter()
        json.encode(Document())
        #expect(json.text == "{\(fields)}")
    }

    @Test func documentsMixWithFieldsThatAreWrittenOneByOne() {
        var json = JSONWriter()
        json.object {
            $0.field("first", document: [Empty()])
            $0.fields(of: Document())
            $0.field("last", 1)
        }
        #expect(json.text == #"{"first":[{}],\#(fields),"last":1}"#)
    }

    @Test func documentsAreIndented() {
        var json = JSONWriter(pretty: true)
        json.encode([Inner(text: "a", absent: 1)])
        #expect(json.text == "[\n  {\n    \"text\": \"a\",\n    \"absent\": 1\n  }\n]")
    }

    @Test func aProtectionHasItsReadsAtTheTop() throws {
        var json = JSONWriter()
        json.encode(Protection(of: try ReplicaPlacement(parsing: "001"), hosts: 2))
        #expect(
            json.text
                == #"{"servers":1,"hosts":1,"racks":0,"dataCenters":0,"#
                + #""withChanges":{"servers":0,"hosts":0,"racks":0,"dataCenters":0}}"#)
    }
}
