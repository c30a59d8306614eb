import FoundationEssentials
import Glibc
import Synchronization

/// The values that a test passes to the child process of an exit test.
///
/// Swift 6.2 has no capture lists for exit tests, so the values go through a file. The child knows
/// only its parent's process id, so one exit test with an input runs at a time.
public struct ExitTestInput: Codable, Sendable {
    /// The file or directory that the child works on.
    public let path: String
    /// The seed of a randomized test.
    public let seed: UInt64
    /// The argument of a test that runs several times.
    public let round: Int

    private static let isInUse = Atomic(false)

    /// Creates an input from the values that the child needs.
    public init(path: String, seed: UInt64 = 0, round: Int = 0) {
        self.path = path
        self.seed = seed
        self.round = round
    }

    /// Offers the input to the exit test that `body` runs, and throws if the child did not take it.
    @discardableResult
    public func pass<Result>(to body: () async -> Result) async throws -> Result {
        while Self.isInUse.exchange(true, ordering: .acquiring) {
            try await Task.sleep(for: .milliseconds(5))
        }
        defer { Self.isInUse.store(false, ordering: .releasing) }
        let file = Self.file(of: getpid())
        try Files.write(Array(JSONEncoder().encode(self)), to: file)
        let result = await body()
        // A child that failed before its work would satisfy a test that expects a failure.
        guard unsafe unlink(file) != 0 else {
            throw Script.Failure(description: "the exit test did not take its input")
        }
        return result
    }

    /// Takes the input, in the child process.
    public static func take() throws -> ExitTestInput {
        let file = file(of: getppid())
        let input = try JSONDecoder().decode(Self.self, from: Data(Files.read(file) ?? []))
        try FileManager.default.removeItem(atPath: file)
        return input
    }

    private static func file(of process: pid_t) -> String {
        FileManager.default.temporaryDirectory.path + "/weed-exit-test-\(process)"
    }
}
