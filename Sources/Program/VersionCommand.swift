internal import CommandSupport
internal import Flags
internal import ReplicaControl

/// `weed version`.
struct VersionCommand: Runnable {
    static let command = Command("version", "Print the version.", VersionCommand.init)

    let format: OutputFormat

    init(_ flags: FlagReader) { format = OutputFormat(flags) }

    func run() {
        format.print("version \(Version.text) \(Version.platform)") {
            $0.field("version", Version.text)
            $0.field("platform", Version.platform)
        }
    }
}

/// The version and platform of this build.
enum Version {
    static let text = "0.4.0"

    /// Operating system and processor.
    static var platform: String {
        #if arch(x86_64)
            "linux amd64"
        #elseif arch(arm64)
            "linux arm64"
        #else
            "linux"
        #endif
    }
}
