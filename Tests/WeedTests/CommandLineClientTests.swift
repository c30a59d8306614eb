@testable import ClusterClient
import Glibc
import Platform
import TestSupport
import Testing

@testable import Program

@Suite("Command line: parts of upload, download and delete")
struct CommandLineClientTests {
    @Test(
        "the name in a Content-Disposition",
        arguments: [
            ("inline; filename=hello.txt", "hello.txt"),
            ("inline; filename=\"a b.txt\"", "a b.txt"),
            ("attachment; filename=\"a\\\"b;c.txt\"", "a\"b;c.txt"),
            ("inline; filename*=utf-8''%C3%BC%20n%20&%20%3Ca%3E.html", "ü n & <a>.html"),
            ("inline; filename=x; filename*=UTF-8''y", "y"),
            ("inline; filename=\"../../etc/passwd\"", "passwd"),
            ("inline; filename=\"c:\\\\temp\\\\a.txt\"", "a.txt"),
            ("inline; filename=\"..\"", nil), ("inline; filename=\"\"", nil), ("inline", nil),
            ("inline; filename*=utf-8''%C3%", nil), ("", nil),
            ("inline; filename*=latin1''x", nil),
        ] as [(String, String?)])
    func dispositions(header: String, name: String?) {
        #expect(DispositionName.parse(header) == name)
    }

    @Test(
        "a name as a parameter of a part",
        arguments: [
            ("a.txt", "filename=\"a.txt\""), ("a b;c.txt", "filename=\"a b;c.txt\""),
            ("ü.txt", "filename*=utf-8''%C3%BC.txt"), ("a\"b", "filename*=utf-8''a%22b"),
            ("a\nb", "filename*=utf-8''a%0Ab"), ("a\\b", "filename*=utf-8''a%5Cb"),
            (PathText.text([0x63, 0xE9]), "filename*=utf-8''c%E9"),
        ])
    func parameters(name: String, parameter: String) {
        #expect(UploadBody.parameter(name) == parameter)
        let saved = ["a\\b": "b", "a\nb": "a_b"][name] ?? name
        #expect(DispositionName.parse("x; \(parameter)") == saved)
    }

    @Test("results are printed as SeaweedFS prints them")
    func json() {
        let stored = UploadResult(
            fileName: "ü n & <a>.html", url: "127.0.0.1:8080/6,18b0", fid: "6,18b0", size: 2)
        let empty = UploadResult(fileName: "zero", url: "h:1/1,02c1_1", fid: "1,02c1_1")
        let failed = UploadResult(fileName: "x", error: "why")
        #expect(
            UploadResult.json([stored, empty, failed])
                == "[{\"fileName\":\"ü n \\u0026 \\u003ca\\u003e.html\",\"url\":\"127.0.0.1:8080/6,18b0\","
                + "\"fid\":\"6,18b0\",\"size\":2},"
                + "{\"fileName\":\"zero\",\"url\":\"h:1/1,02c1_1\",\"fid\":\"1,02c1_1\"},"
                + "{\"fileName\":\"x\",\"error\":\"why\"}]")
    }

    @Test("a tree is walked in the order of names, links are followed unless they loop")
    func tree() throws {
        let root = try TemporaryDirectory("tree")
        for directory in ["a", "a/deep", "b"] {
            #expect(unsafe mkdir(root.file(directory), 0o755) == 0)
        }
        for file in ["a.txt", "a/x.pdf", "a/deep/y.txt", "b/z.txt", "c.txt"] {
            try Files.write([1], to: root.file(file))
        }
        #expect(unsafe symlink("b", root.file("blink")) == 0)
        #expect(unsafe symlink("..", root.file("a/deep/up")) == 0)
        func names(_ pattern: String) throws -> [String] {
            try FileTree(root.path, included: PathPatterns([pattern])).map { entry in
                switch entry {
                case .file(let path), .directory(let path):
                    String(path.dropFirst(root.path.count + 1))
                case .unreadable(let path, _): "unreadable \(path)"
                }
            }
        }
        let loop = "unreadable \(root.file("a/deep/up"))"
        #expect(
            try names("") == [
                loop, "a/deep/y.txt", "a/x.pdf", "a.txt", "b/z.txt", "blink/z.txt", "c.txt",
            ])
        #expect(try names("*.pdf") == [loop, "a/x.pdf"])
        #expect(try names("[ac].txt") == [loop, "a.txt", "c.txt"])
        #expect(
            try FileTree(root.file("c.txt")).map { $0 } == [.file(root.file("c.txt"))])
        #expect(throws: ClusterError.self) { try FileTree(root.file("nothing")) }
        #expect(throws: ClusterError.self) { try SourceFile(root.file("a")) }
        #expect(unsafe mkfifo(root.file("pipe"), 0o644) == 0)
        #expect(throws: ClusterError.self) { try SourceFile(root.file("pipe")) }
    }

    @Test("a name that is not UTF-8 is found, opened and made again")
    func latinNames() throws {
        let root = try TemporaryDirectory("latin")
        let name = PathText.text([0x63, 0x61, 0x66, 0xE9])
        let file = try TargetFile(in: root.path)
        try file.finish(as: name)
        #expect(try PosixDisk().list(root.path) == [name])
        let found = try FileTree(root.path, included: PathPatterns(["caf?"])).map { $0 }
        #expect(found == [.file(root.file(name))])
        #expect(try SourceFile(root.file(name)).name == name)
        // a plain call knows nothing of the characters that stand for bytes
        #expect(unsafe access(root.file(name), F_OK) == -1)
        #expect(unsafe access(PathText.path(root.file(name)), F_OK) == 0)
    }
}
