import BucketMessages
import ClusterClient
import Buckets
import CommandSupport
import Flags
import Gateway
import Model
import Platform
import Sockets

/// The flags of the S3 gateway, which have SeaweedFS's names.
struct GatewayFlags {
    let prefix: String
    let port: Int
    /// The address of `-s3.ip.bind`; `weed s3` has only the process's own `-ip.bind`.
    let bind: String?
    let config, certificate, key: String?
    let domains, origins: String
    let dropsLeadingSlashes: Bool
    let startBuckets: [String]
    let imageWorkers: Int?
    let transferMemoryMB: Int
    let sweepInterval, sweepWait: Period
    let console: ConsoleFlags

    init(_ flags: FlagReader, prefix: String) {
        self.prefix = prefix
        flags.lists(prefix + "domainName", prefix + "allowedOrigins")
        func path(_ name: String, _ help: String) -> String? {
            flags.path(prefix + name, help).flatMap { $0.isEmpty ? nil : $0 }
        }
        port = flags.value(prefix + "port", default: 8333, "The port for S3 clients.")
        // An empty value counts as unset, or it would open the port on all addresses.
        bind =
            prefix.isEmpty
            ? nil
            : flags.optional(
                prefix + "ip.bind", as: String.self,
                "The address to listen on for S3 clients alone, such as 0.0.0.0. Default: that of the other ports."
            ).flatMap { $0.isEmpty ? nil : AdvertisedAddress.bare($0) }
        config = path(
            "config",
            """
            The JSON file with the keys of clients, which is read again when it changes. Default: one \
            key in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
            """)
        startBuckets = StartBuckets.read(flags, prefix: prefix)
        domains = flags.value(
            prefix + "domainName", default: "",
            "Comma-separated domains below which a host names a bucket.")
        origins = flags.value(
            prefix + "allowedOrigins", default: "",
            """
            Comma-separated origins of the web pages that may send unsigned requests to a bucket without \
            CORS rules, or * for all.
            """)
        dropsLeadingSlashes = flags.isOn(
            prefix + "dropLeadingSlashes",
            "Drop the slashes at the start of each object key and prefix, as MinIO does.")
        certificate = path("cert.file", "The certificate with which the S3 port speaks only HTTPS.")
        key = path("key.file", "The private key of that certificate.")
        console = ConsoleFlags(flags, prefix: prefix)
        imageWorkers = ImageFlags.workers(
            flags, prefix: prefix, least: GatewaySettings.leastImageWorkers)
        transferMemoryMB = flags.value(
            prefix + "transferMemoryMB", default: 1024,
            "The most memory in MiB that uploads and downloads hold; no caller can take all of it.")
        sweepInterval = Period(
            flags, prefix + "sweepInterval", default: 7 * 86_400,
            "How often a bucket is swept for the files of failed requests; 0 disables that.")
        sweepWait = GatewayFlags.sweepWait(flags, prefix + "sweepWait")
    }

    static func sweepWait(_ flags: FlagReader, _ name: String) -> Period {
        Period(
            flags, name, default: UInt64(BucketSettings().sweepWait.components.seconds),
            """
            How long a sweep waits for running uploads, each of which may take a third of this. A sweep \
            that waits less than any gateway expects can delete the data of an upload.
            """)
    }
}

/// The validated settings of the S3 gateway.
struct GatewaySettings: Sendable {
    static let migration =
        "weed's gateway keeps its own names, and would not show a filer's buckets. Keep SeaweedFS's filer and "
        + "gateway running, start `weed s3 -master=<masters> -port=8334 -config=<keys>` beside them, and copy "
        + "each bucket with `rclone sync`; see docs/s3.md"

    /// The least default number of image workers, of which one is kept from anonymous callers.
    static let leastImageWorkers = 2
    /// The limits of `-transferMemoryMB`, whose least value still fits the largest XML body.
    private static let transferMegabytes = 64...1 << 20
    /// The most warnings about one key file, and the most other lines.
    private static let remarkLimit = 1000

    let flags: GatewayFlags
    let options: GatewayOptions
    let buckets: BucketSettings
    let startBuckets: [BucketName]
    let imageWorkers: Int
    let transferBytes: UInt64

    /// Checks the flags; `directories` are those in which SeaweedFS's `weed server` would keep its filer.
    init(_ flags: GatewayFlags, directories: [String] = []) throws {
        self.flags = flags
        let domains = try CommaList.items(flags.domains).map {
            try HostSetting.domain($0, flags.prefix + "domainName")
        }
        if let bind = flags.bind { try HostSetting.checkListening(bind, flags.prefix + "ip.bind") }
        do {
            options = GatewayOptions(
                domains: domains,
                origins: try OriginList(CommaList.items(flags.origins)),
                dropsLeadingSlashes: flags.dropsLeadingSlashes)
        } catch {
            throw UsageError("-\(flags.prefix)allowedOrigins: \(error)")
        }
        for origin in CommaList.items(flags.origins) where !origin.contains("*") {
            try HostSetting.checkHost(of: origin, flags.prefix + "allowedOrigins")
        }
        startBuckets = try StartBuckets.checked(flags.startBuckets, prefix: flags.prefix)
        imageWorkers = try ImageSettings.workers(
            flags.imageWorkers, prefix: flags.prefix, least: Self.leastImageWorkers)
        guard Self.transferMegabytes.contains(flags.transferMemoryMB) else {
            throw UsageError(
                "-\(flags.prefix)transferMemoryMB=\(flags.transferMemoryMB) must be from "
                    + "\(Self.transferMegabytes.lowerBound) to \(Self.transferMegabytes.upperBound)"
            )
        }
        transferBytes = UInt64(flags.transferMemoryMB) << 20
        buckets = try BucketSettings(sweepWait: flags.sweepWait, flag: flags.prefix + "sweepWait")
        _ = try Checked.port(flags.port, flags.prefix + "port")
        try flags.console.check(beside: flags.port)
        guard (flags.certificate == nil) == (flags.key == nil) else {
            throw UsageError(
                "-\(flags.prefix)cert.file and -\(flags.prefix)key.file are needed together")
        }
        for directory in directories {
            for store in [
                "filerldb2", "filerldb3", "filerldb", "filerrdb", "filer.db", "filer.toml",
            ]
            where PosixDisk().exists("\(directory)/\(store)") {
                throw CommandFailure.state(
                    "\(directory)/\(store) belongs to a filer, so start without -s3: \(Self.migration)"
                )
            }
        }
        _ = try keys(in: read(flags.config))
        _ = try tlsPolicy(certificate: read(flags.certificate), key: read(flags.key))
    }

    func read(_ path: String?) throws(CommandFailure) -> String? {
        guard let path else { return nil }
        do {
            return try SettingsText.read(path, limit: 16 << 20)
        } catch {
            throw .state("the S3 gateway cannot read a file: \(error)")
        }
    }

    /// Returns the keys in the text of the key file, or without one, that of the environment.
    func keys(in text: String?, for occasion: KeyRing.Occasion = .start) throws(CommandFailure)
        -> KeyRing
    {
        guard let text else {
            guard let key = Weed.variable("AWS_ACCESS_KEY_ID"),
                let secret = Weed.variable("AWS_SECRET_ACCESS_KEY"),
                !key.isEmpty, !secret.isEmpty
            else {
                throw .state(
                    "the S3 gateway has no keys: make one with `weed scaffold -config=s3 -output=.` and add "
                        + "-\(flags.prefix)config=s3.json, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
                )
            }
            for (name, text, kind) in [
                ("AWS_ACCESS_KEY_ID", key, SettingText.Kind.accessKey),
                ("AWS_SECRET_ACCESS_KEY", secret, .secret),
            ] {
                guard let flaw = SettingText.flaw(of: text, as: kind) else { continue }
                throw .state("the S3 gateway cannot use its key, because \(name) \(flaw)")
            }
            return KeyRing(accessKey: key, secret: secret)
        }
        do {
            return try KeyRing(json: text, for: occasion, environment: Weed.variable)
        } catch {
            throw .state(
                "\(flags.config ?? ""): \(error); `weed scaffold -config=s3` prints an example")
        }
    }

    /// Returns the warnings about a key file, and the other lines that say how it is understood.
    func remarks(on keys: KeyRing) -> (warnings: [String], others: [String]) {
        func lines(_ kinds: KeyFinding.Kind...) -> [String] {
            keys.findings.filter { kinds.contains($0.kind) }.prefix(Self.remarkLimit).map {
                "\(flags.config ?? ""): \($0.text)"
            }
        }
        return (lines(.switchedOff, .ineffective), lines(.ignored, .obeyed))
    }

    func tlsPolicy(certificate: String?, key: String?) throws(CommandFailure) -> TLSEndpoint.Policy
    {
        guard let certificate, let key else { return .plaintext }
        let identity = TLSIdentity(
            chain: PEMFile(name: flags.certificate ?? "", bytes: Array(certificate.utf8)),
            key: PEMFile(name: flags.key ?? "", bytes: Array(key.utf8)))
        do {
            return .required(
                try TLSContext(TLSOptions(side: .server, identity: identity, trust: .unverified)))
        } catch {
            throw .state("\(error)")
        }
    }
}

extension BucketSettings {
    init(sweepWait: Period, flag: String) throws {
        self.init()
        self.sweepWait = .seconds(
            try Checked.seconds(Int(clamping: sweepWait.seconds), flag, 1...30 * 86_400))
    }
}
