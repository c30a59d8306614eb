/// SeaweedFS as a test peer; `tools/dev/go-original` installs it unless `GO_WEED` names a binary.
public enum SeaweedFSBinary {
    private static let installation = Result {
        let output = try Script.run(Repository.root + "/tools/dev/go-original", [], seconds: 400)
        return String(output.split(separator: "\n").last ?? "")
    }

    /// The path of the binary, for a test that has the trait `.requires(.seaweedFS)`.
    public static var path: String { get throws { try installation.get() } }

    /// Why the binary could not be installed, or `nil` if it is there.
    static var absence: String? {
        if case .failure(let error) = installation { "\(error)" } else { nil }
    }
}
