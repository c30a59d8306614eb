import TestSupport
import Testing

extension BlackBox {
    /// Proof that the golden comparison itself is right: SeaweedFS must agree with its records.
    @Suite(.requires(.seaweedFS)) struct SeaweedFSControl {
        /// Directories that make SeaweedFS exit, or that its build cannot load.
        static let unusable: Set<String> = [
            "26-startup/b-unknown-version", "26-startup/c-other-offset-width",
            "23-four-byte-index/deletes-overwrites", "23-four-byte-index/zero-length",
        ]

        @Test func theOriginalAnswersAsItsManifestsSay() async throws {
            let weed = try SeaweedFSBinary.path
            let result = try await onThread { try Self.run(weed) }
            print("golden control: \(result.compared) answers compared")
            for fault in result.faults { Issue.record(Comment(rawValue: fault)) }
            #expect(result.compared > 2000)
        }

        static func run(_ weed: String) throws -> (compared: Int, faults: [String]) {
            var check = try GoldenCheck(withDifferences: false)
            for group in try GoldenGroup.all(excluding: unusable) {
                let directory = try TemporaryDirectory("golden-go")
                for setup in group.cases { try setup.install(in: directory.path) }
                var configuration = ServerProcess.Configuration(directory: directory.path)
                configuration.program = .seaweedFSBinary(weed)
                configuration.maxVolumes = 200
                let server = try ServerProcess(configuration)
                let client = HTTPClient(port: server.volumePort)
                for setup in group.cases {
                    try check.check(setup, client, "in SeaweedFS")
                }
                server.kill()
            }
            return (check.compared, check.faults)
        }
    }
}
