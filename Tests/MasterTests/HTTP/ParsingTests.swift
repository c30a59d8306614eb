import Model
import Bytes
import Platform
import Testing

@testable import Master
@testable import MasterAPI

@Suite struct FormTests {
    @Test(arguments: [
        ("multipart/form-data; boundary=abc", "abc"),
        ("multipart/form-data;boundary=\"a b\"; charset=x", "a b"),
        ("multipart/form-data; Boundary = abc ", "abc"), ("multipart/form-data", nil),
        ("multipart/form-data; boundary=", nil),
    ])
    func boundary(_ type: String, _ expected: String?) {
        #expect(MultipartForm.boundary(type) == expected)
    }

    private func fields(_ text: String) -> [String] {
        MultipartForm.fields(Array(text.utf8), boundary: "b").map {
            "\($0.name)=\(String(decoding: $0.value, as: UTF8.self))"
        }
    }

    @Test func fieldsWithoutFileNames() {
        let text =
            "preamble\r\n--b\r\nContent-Disposition: form-data; name=\"x\"\r\n\r\n1\r\n"
            + "--b\r\ncontent-disposition: form-data; name=y; filename=f\r\n\r\nfile\r\n"
            + "--b\r\nContent-Type: a/b\r\nContent-Disposition: form-data; name=z\r\n\r\n\r\n--b--"
        #expect(fields(text) == ["x=1", "z="])
        #expect(fields("").isEmpty)
        #expect(fields("--b").isEmpty)
        #expect(fields("--b\r\n\r\n--b--").isEmpty)
    }

    @Test func randomBytesNeverCrash() {
        var system = SystemRandomNumberGenerator()
        let seed = system.next()
        var random = SeededGenerator(seed: seed)
        let alphabet = Array("--b\r\n:;= \"name".utf8)
        for _ in 0..<5000 {
            let bytes = (0..<Int.random(in: 0...120, using: &random)).map { _ in
                alphabet[Int.random(in: 0..<alphabet.count, using: &random)]
            }
            #expect(MultipartForm.fields(bytes, boundary: "b").count < 60, "seed \(seed)")
        }
    }
}

@Suite struct RouteTests {
    @Test(
        arguments: [
            ("/dir/assign", .assign), ("/dir/lookup", .lookup), ("/", .page), ("/3,01", .file),
            ("/submit", .submit), ("/dir/assignx", .unknown), ("/dir/", .unknown), ("", .unknown),
            ("x", .unknown), ("//", .unclean), ("/a//b", .unclean), ("/Dir/assign", .unknown),
        ] as [(String, Route)])
    func route(_ path: String, _ expected: Route) {
        #expect(Route(Array(path.utf8).span) == expected)
    }

    @Test func digitsAreWrittenAsTheModelPrintsThem() {
        var system = SystemRandomNumberGenerator()
        for shift in 0..<64 {
            let fid = FileID(
                volume: system.next() >> UInt32(shift / 2), key: 1 << UInt64(shift),
                cookie: system.next())
            var buffer = ByteBuffer()
            buffer.write(fid)
            #expect(String(buffer: buffer) == fid.description)
            var number = ByteBuffer()
            number.write(decimal: .max >> UInt64(shift))
            #expect(String(buffer: number) == "\(UInt64.max >> UInt64(shift))")
        }
        var zero = ByteBuffer()
        zero.write(decimal: 0)
        #expect(String(buffer: zero) == "0")
    }

    @Test func volumeNumbersAreShownInRanges() {
        #expect(TopologyJSON.ranges([1, 2, 3, 4, 5, 7]) == " 1-5 7")
        #expect(TopologyJSON.ranges([]) == "")
        #expect(TopologyJSON.ranges([3]) == " 3")
        #expect(
            TopologyJSON.ranges([1, 2, 9, VolumeID.max - 1, .max])
                == " 1-2 9 4294967294-4294967295")
    }
}
