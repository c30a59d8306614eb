import Bytes
import Testing

@testable import HTTPServer
@testable import Volume

/// The forms of real clients: the file's bytes and name are stored, or the cause is named.
@Suite struct FormTests {
    private static let start =
        "--b\r\nContent-Disposition: form-data; name=f; filename=\"a.bin\"\r\n\r\n"
    private static let field = "Content-Disposition: form-data; name=x\r\n\r\n1"
    private static let path = "/3,01637037d6"

    /// Reads a form in pieces of `step` bytes, and returns its file.
    private func file(in text: String, step: Int) throws(MultipartError) -> String {
        var form = FormReader(boundary: "b")
        var data = ""
        var body = ByteBuffer(string: text)
        while body.readableBytes > 0 {
            form.feed(body.readSlice(length: min(step, body.readableBytes)) ?? ByteBuffer())
            while let event = try form.next() {
                if case .data(let bytes) = event {
                    data += String(buffer: bytes)
                } else {
                    data = ""
                }
            }
            form.releaseInput()
        }
        try form.finish()
        return data
    }

    @Test(arguments: [
        "--b", "--b ", "--b\r\n", "--b--", "--b--\r\n", "--b-- \t\r\n", "--b--\r\nan epilogue\r\n",
        "--b \r\n\(field)\r\n--b--\r\n",
    ])
    func acceptsEnding(_ ending: String) throws {
        for step in [1, 7, 1000] {
            #expect(try file(in: Self.start + "data\r\n" + ending, step: step) == "data")
        }
    }

    @Test(
        arguments: [
            "--b a heading\r\nmore", "--b--\r\nmore", "--b--more", "--b--", "--b\r\nmore",
            "--b\r\n",
            "--b\r\n\r\nmore", "--b\r\nSubject: more\r\n\r\nmore",
        ], ["\r\n--b--\r\n", "\r\n--b\r\n\(field)\r\n--b--\r\n"])
    func refusesABoundaryInTheFile(_ inner: String, _ ending: String) {
        for step in [1, 7, 1000] {
            #expect(throws: MultipartError.afterFile) {
                try file(in: Self.start + "data\r\n" + inner + ending, step: step)
            }
        }
    }

    @Test func lineFeedsAloneMayFollowPadding() throws {
        #expect(try file(in: "--b \t\nA: b\n\ndata\n--b--\n", step: 1000) == "data")
    }

    private func post(
        _ server: ServiceFixture, headers: [UInt8], data: [UInt8] = [1], type: String = ""
    ) async throws -> TestResponse {
        let front = Array("--b\r\nContent-Disposition: form-data; name=f; ".utf8) + headers
        return try await server.send(
            "POST", Self.path, [("Content-Type", "multipart/form-data; boundary=\"b\"" + type)],
            body: front + Array("\r\n\r\n".utf8) + data + Array("\r\n--b--\r\n".utf8))
    }

    @Test(arguments: [
        "filename*=iso-8859-1''Gr%F6%DFe.bin", "filename*0=\"Grö\"; filename*1=\"ße.bin\"",
        "filename*1*=%B6%C3%9Fe; filename*0*=utf-8'de'Gr%C3; filename*2=.bin",
        "filename=\"=?utf-8?B?R3LDtsOfZS5iaW4=?=\"", "filename=\"=?ISO-8859-1?Q?Gr=F6=DFe.bin?=\"",
        "filename=\"Größe.bin\"\r\nContent-Transfer-Encoding: Binary",
    ])
    func decodesTheName(_ headers: String) async throws {
        try await ServiceFixture.run { server async throws in
            let response = try await post(server, headers: Array(headers.utf8))
            #expect(response.text.hasPrefix(#"{"name":"Größe.bin","#))
        }
    }

    @Test func aNameThatIsNotUTF8IsWesternUnlessTheFormSaysOtherwise() async throws {
        try await ServiceFixture.run { server async throws in
            let name = Array("filename=\"".utf8) + [0xe9, 0x80, 0x22]
            for type in ["", "; charset=ISO-8859-1"] {
                let response = try await post(server, headers: name, type: type)
                #expect(response.text.hasPrefix(#"{"name":"é€","#))
            }
            let response = try await post(server, headers: name, type: "; charset=Shift_JIS")
            #expect(response.status == 400 && response.text.contains("send the name in UTF-8"))
        }
    }

    // The sizes take the direct, the buffered and the streamed path.
    @Test(arguments: [10, 100_000, 9_000_000])
    func refusesWithTheCause(size: Int) async throws {
        try await ServiceFixture.run { server async throws in
            let data = [UInt8](repeating: 0, count: size)
            for (headers, tail, cause) in [
                ("filename=a.bin", "\r\n--b--\r\nmore", "may contain the form's boundary"),
                ("filename=a.bin\r\nContent-Transfer-Encoding: base64", "", "without encoding it"),
                ("filename*=koi8-r''%C1", "", "send the name in UTF-8"),
            ] {
                let response = try await post(
                    server, headers: Array(headers.utf8), data: data + Array(tail.utf8))
                #expect(response.status == 400 && response.text.contains(cause), "\(headers)")
            }
            #expect(try await server.send("GET", Self.path).status == 404)
        }
    }

    @Test func aPostWithoutATypeIsTheFileUnlessItHasNoBody() async throws {
        try await ServiceFixture.run { server async throws in
            #expect(try await server.send("POST", Self.path, body: [1, 2]).status == 201)
            #expect(try await server.send("POST", Self.path, body: []).status == 400)
            let odd = [("Content-Type", "multipart/form-data, boundary=b")]
            #expect(try await server.send("POST", Self.path, odd, body: [3]).status == 400)
            #expect(try await server.send("GET", Self.path).body == [1, 2])
        }
    }
}
