import Model
import Testing

@testable import Backup

@Suite struct ExportTests {
    private let id = FileID(volume: 3, key: 0x1c, cookie: 0x6370_37d6)

    private func paths(_ wanted: String, suffix: String = "") -> [String] {
        ExportPath.candidates(for: Array(wanted.utf8), suffix: suffix, id: id).prefix(4)
            .map { String(decoding: $0.bytes, as: UTF8.self) }
    }

    @Test(arguments: [
        ("/etc/passwd", "etc/passwd"), ("../../a", "__/__/a"), ("a/./b//", "a/b"), ("..", "__"),
        ("", "3,1c637037d6"), ("/.", "3,1c637037d6"), ("a\0b", "a_b"),
        ("../\u{301}a", "__/\u{301}a"),
    ])
    func `a path stays inside the target`(wanted: String, path: String) {
        #expect(paths(wanted)[0] == path)
    }

    @Test func `later candidates carry the file id and keep the extension`() {
        #expect(
            paths("d/a.txt", suffix: ".gz") == [
                "d/a.txt.gz", "d/a~3,1c637037d6.txt.gz", "a~3,1c637037d6.txt.gz",
                "a~3,1c637037d6~2.txt.gz",
            ])
        let long = paths(String(repeating: "é", count: 300) + ".jpg")
        #expect(long[0] == String(repeating: "é", count: 125) + ".jpg")
        #expect(Set(long).count == 3 && long.allSatisfy { $0.utf8.count <= 255 })
    }

    @Test func `a format has SeaweedFS's fields`() throws {
        let format = try NameFormat("{{.Mime}}/{{ .Id }}:{{.Key}}_{{.Name}}{{.Ext}}")
        let name = format.render(id, name: Array("a.b.jpg".utf8), mime: Array("x/y".utf8))
        #expect(String(decoding: name, as: UTF8.self) == "x/y/1c:3,1c637037d6_a.b.jpg.jpg")
    }

    @Test func `an archive takes no name twice, as a file or as a directory`() throws {
        let names = try NameSet(slots: 4)
        func claim(_ path: String) throws -> Bool {
            let parts = path.utf8.split(separator: UInt8(ascii: "/")).map { Array($0) }
            return try names.claim(
                ExportPath(directories: parts.dropLast(), name: parts[parts.count - 1]))
        }
        for isNew in [true, false] {
            #expect(try (0..<100).allSatisfy { try claim("d/\($0)") == isNew })
        }
        #expect(try ["d", "d/1/below", "e"].map(claim) == [false, false, true])
    }

    @Test func `a size beyond eleven octal digits is written in base 256`() {
        let header = TarTarget.header([0x61], type: "0", size: 1 << 33, time: 8)
        #expect(Array(header[124..<136]) == [0x80, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0])
        #expect(Array(header[136..<148]) == Array("00000000010\0".utf8))
    }
}
