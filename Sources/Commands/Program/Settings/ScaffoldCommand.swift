import Gateway
import Bytes
import ClusterClient
import CommandSupport
import Flags
import Platform

/// `weed scaffold`: prints a template configuration file.
struct ScaffoldCommand: Previewable {
    static let command = Command(
        "scaffold", "Print a configuration file with every server setting and its default.",
        details: """
            weed scaffold > weed.toml
            weed server -options=weed.toml

            One file can configure both master and volume server, in one process or two. `weed \
            config` shows the effective configuration.
            """, DryRun.option(ScaffoldCommand.init))

    /// The file to print.
    ///
    /// SeaweedFS's other files are listed so that they get a specific error.
    enum Kind: String, CaseIterable, FlagValue {
        case weed, master, volume, security, s3
        case filer, notification, replication, shell, credential, admin
    }

    let kind: Kind
    let directory: String?

    init(_ flags: FlagReader) {
        kind = flags.value(
            "config", default: .weed,
            """
            The file to print: all settings, master or volume server settings only, \
            security.toml, or s3.json with a fresh key. The other values name SeaweedFS files that weed does not use.
            """)
        directory = flags.path(
            "output", for: .output, "Directory to write the file to. Default: standard output.")
    }

    var changesData: Bool { directory != nil }

    func preview(_ preview: Preview) throws {
        _ = try checkedText()
        if let directory {
            try OutputPath.checkWritable(directory: directory)
            preview.add("\(directory)/\(name)") { "would be created with the default settings" }
        }
    }

    private var name: String { [.security: "security.toml", .s3: "s3.json"][kind] ?? "weed.toml" }

    /// Returns the content of the file, or throws if it is unsupported or would replace another.
    private func checkedText() throws -> String {
        guard let text else {
            throw CommandFailure(
                "\(kind.rawValue).toml is not supported: weed has only masters and volume "
                    + "servers; `weed scaffold` prints their settings")
        }
        if let directory, PosixDisk().exists("\(directory)/\(name)") {
            throw CommandFailure(
                "\(directory)/\(name) already exists: move it away, or choose another -output")
        }
        return text
    }

    func run() throws {
        let text = try checkedText()
        guard let directory else { return Terminal.out(String(text.dropLast())) }
        do throws(ClusterError) {
            try TargetFile.prepare(directory)
            if kind != .s3 {
                let file = try TargetFile(in: directory)
                try file.append(ByteBuffer(string: text))
                return try file.finish(as: name)
            }
        } catch {
            throw CommandFailure("\(error)")
        }
        // The key file must be readable only by its owner.
        try KeyFileAccess.replace("\(directory)/\(name)", in: directory, with: Array(text.utf8))
    }

    /// The content of the file; `nil` for a file of SeaweedFS that weed does not use.
    private var text: String? {
        switch kind {
        case .weed:
            ScaffoldCommand.settings(
                [MasterCommand.command, VolumeCommand.command], isComplete: true)
        case .master: ScaffoldCommand.settings([MasterCommand.command])
        case .volume: ScaffoldCommand.settings([VolumeCommand.command])
        case .security: ScaffoldCommand.security
        case .s3: KeyRing.sample()
        default: nil
        }
    }

    /// Returns a sample of `weed.toml` with the settings of these commands.
    private static func settings(_ parts: [Command], isComplete: Bool = false) -> String {
        SampleFile(
            """
            Configuration for weed, read with -options=weed.toml. Each setting is shown with its \
            default; uncomment it to change it.

            The environment (WEED_MASTER_PORT) and the command line (-master.port) override this \
            file. `weed config server -options=weed.toml` shows the effective configuration.

            `weed master` and `weed volume` read the same file. Settings above the first table \
            apply to both; when they run as separate processes, these may also be set in [master] \
            or [volume].
            """, whole: ServerCommand.command, parts: parts, isComplete: isComplete
        ).text
    }

    private static let security = """
        # security.toml is searched for in ., $HOME/.seaweedfs, /usr/local/etc/seaweedfs,
        # /etc/seaweedfs and /etc/weed.
        # Servers reload it when it changes. Keep it readable only by the user that runs weed.
        # `weed certs` writes a file that also has the settings for TLS.

        [guard]
        # Addresses and networks that may write and look up volumes, in addition to -whiteList.
        white_list = ""
        # Like -guard.enforce, which takes precedence.
        #enforce = true

        # The bucket for cold volumes. Only volume servers and `weed tier` need it.
        [tier]
        #url = "https://my-bucket.s3.eu-central-1.amazonaws.com"
        #region = "eu-central-1"
        #access_key = ""
        #secret_key = ""
        #session_token = ""
        #storage_class = "STANDARD_IA"
        #ca = "/etc/weed/store-ca.crt"
        # A folder within the bucket. Changing it does not move the objects.
        #folder = "site-a"
        # For a store that announces an expiry although its rules delete only noncurrent versions.
        #ignore_expiry = true

        # Tokens for uploads and deletes. Use the same values on every server.
        [jwt.signing]
        # Signs tokens; empty turns them off. To make one: openssl rand -hex 32
        key = ""
        # Further keys whose tokens are valid, during a rotation.
        accepted_keys = []
        # Without this setting, tokens that only allow an upload last 900 seconds.
        #expires_after_seconds = 10
        # With false, tokens are issued but not required, during a rollout.
        #enforce = false
        # Accept tokens that only allow an upload from any address, such as a browser's.
        #public_uploads = true

        # Tokens for reads, which take enforce too.
        [jwt.signing.read]
        key = ""
        accepted_keys = []
        expires_after_seconds = 60
        # Keep a file's token the same for half of that time, so that browsers can cache its URL.
        #cacheable = true

        [access]
        # Show the volume server's page although there is a write key.
        ui = false

        """
}
