import Bytes
import Model
import Testing

@testable import Needles

@Suite("The JSON of chunk manifests") struct ManifestJSONTests {
    private func read(_ text: String) throws -> (fields: ManifestJSON, chunks: [String]) {
        var chunks: [String] = []
        let fields = try ManifestJSON(ByteBuffer(string: text)) {
            chunks.append("\($0.fid) \($0.offset) \($0.size)")
        }
        return (fields, chunks)
    }

    @Test func unknownValuesAreSkippedAndEscapesDecoded() throws {
        let (fields, chunks) = try read(
            #"""
            { "x": [[], {}, {"a": [1, -2.5e3, "]\"", null], "b": {"c": true}}, false],
              "n\u0061me": "a\n\u00e9\\", "mime": null, "size": 7,
              "chunks": [{"fid": "3,01", "offset": 1e2, "size": 7.0, "y": {}}, {}] }
            """#)
        #expect((fields.name, fields.mime, fields.size) == ("a\né\\", "", 7))
        #expect(chunks == ["3,01 100 7", " 0 0"])
    }

    @Test(arguments: [
        "", "[]", "{", #"{"a"}"#, #"{"a":[1}"#, #"{"a":{1}}"#, #"{"a":[1,]}"#, #"{"a":"\"}"#,
        "{} {}", #"{"name":1}"#, #"{"chunks":{}}"#, #"{"chunks":[{"size":0.5}]}"#,
        #"{"chunks":[{"size":"1"}]}"#,
        #"{"a":"# + String(repeating: "[", count: 600) + String(repeating: "]", count: 600) + "}",
    ]) func otherBytesAreNoManifest(text: String) {
        #expect(throws: JSONScanner.Invalid.self) { try read(text) }
    }

    /// The document is cut off, so only a limit that applies while reading can name the count.
    @Test func chunksAreCountedWhileReading() throws {
        let text = #"{"chunks":["# + String(repeating: "{},", count: ChunkManifest.maxChunks + 1)
        let id = try FileID("3,01637037d6")
        #expect(throws: ChunkManifestError.tooMany) {
            try ChunkManifest.parse(ByteBuffer(string: text), of: id)
        }
    }
}
