import Foundation
import TestSupport
import Testing

@Suite("What a container starts")
struct EntrypointTests {
    @Test(arguments: [
        ("", "", "server -volume.max=0 -dir=/data"),
        ("-v 1 master", "", "-v 1 master -mdir=/data"),
        ("-logtostderr volume -max=3", "", "-logtostderr volume -dir=/data -max=3"),
        ("server", "/disk", "server -volume.max=0"),
        ("volume list", "", "volume list"), ("version", "", "version"),
    ])
    func defaultsFillOnlyWhatNobodySet(line: String, variable: String, started: String) throws {
        let directory = try TemporaryDirectory("entrypoint")
        let script = """
            #!/bin/sh
            [ "$1" != config ] || exec '\(Repository.weed)' "$@"
            printf %s "$*"
            """
        try Data(script.utf8).write(to: URL(filePath: directory.file("weed")))
        try FileManager.default.setAttributes(
            [.posixPermissions: 0o755], ofItemAtPath: directory.file("weed"))
        let words = [
            "PATH=\(directory.path):/usr/bin:/bin", "WEED_DIR=\(variable)",
            Repository.root + "/deploy/entrypoint",
        ]
        let child = try Child(
            words + line.split(separator: " ").map(String.init), program: "/usr/bin/env")
        withExtendedLifetime(directory) { #expect(child.wait() == 0) }
        #expect(child.output == started)
    }
}
