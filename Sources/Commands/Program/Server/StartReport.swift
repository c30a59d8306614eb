import ClusterClient
import CommandSupport
import Model
import Platform
import Security
import Sockets

/// The input of the startup report; components that this process does not run are `nil`.
struct StartFacts: Sendable {
    var process: ProcessSettings
    /// The master, and the ports it listens on.
    var master: (settings: MasterSettings, ports: Ports)?
    /// The master's advertised host.
    var masterHost: String?
    /// Lines that name the master's cluster and its leader, or explain why there is no leader.
    var cluster: [String] = []
    /// The volume server, and the ports it listens on.
    var volume: (settings: VolumeSettings, ports: Ports)?
    /// The servers of `-eachDisk`: their common settings, and a line for each.
    var disks: (settings: VolumeSettings, lines: [String])?
    /// Seconds that recovery of the volumes took.
    var recoverySeconds: Double = 0
    var volumeCount: Int = 0
    /// The messages from volume recovery.
    var recoveryLines: [String] = []

    struct Ports: Sendable {
        var http: Int
        var grpc: Int

        /// Whether the gRPC port is the default, which peers can derive from the HTTP port.
        var areUsual: Bool { grpc == http + PeerAddress.grpcOffset }
    }
}

/// The lines a server prints when it is ready.
struct StartReport {
    /// The lines, without line ends.
    private(set) var lines: [String] = []

    /// Builds the report; `took` is the startup duration.
    init(_ facts: StartFacts, took: Duration, listening: ListenAddress? = nil) {
        let host = StartReport.bracketed(facts.process.address.host)
        lines.append(
            "weed \(Version.text) (\(Version.platform)): ready after \(StartReport.seconds(took))")
        let masterHost = facts.masterHost.map(StartReport.bracketed) ?? host
        if let master = facts.master { add("master", masterHost, master.ports, .masterHTTP) }
        if let volume = facts.volume { add("volume server", host, volume.ports, .volumeHTTP) }
        if host == masterHost || facts.volume != nil {
            add("address", "\(host): \(facts.process.address.reason)")
        }
        if host != masterHost {
            add(
                facts.volume == nil ? "address" : "",
                "\(masterHost): stored in the master's directory; override with -ip=<host>")
        }
        add("listening on", listening?.text ?? facts.process.bind)
        if let security = try? SecurityFile.monitor().current {
            add("security", SecurityFile.summary(of: security))
        }
        for (index, line) in TLSStatus().reportLines.enumerated() {
            add(index == 0 ? "TLS" : "", line)
        }
        if facts.master == nil, let volume = facts.volume {
            add("masters", volume.settings.masters.addresses.joined(separator: ", "))
        }
        for (index, line) in facts.cluster.enumerated() { add(index == 0 ? "cluster" : "", line) }
        if let disks = facts.disks {
            for (index, line) in disks.lines.enumerated() { add(index == 0 ? "disks" : "", line) }
            addSync(disks.settings)
        }
        if let volume = facts.volume { addData(volume.settings) }
        if let master = facts.master,
            master.settings.directory != facts.volume?.settings.directories.first?.path
        {
            add("master state", master.settings.directory)
            if master.settings.directory == PosixDisk.temporaryDirectory {
                add("", "the system may clear this directory, and volume servers reject a master")
                add("", "that has lost its state: set -mdir=<directory>")
            }
        }
        if let volume = facts.volume { addRecovery(volume.settings, facts) }
        if let master = facts.master, !master.settings.hasGateway,
            facts.volume != nil || facts.disks != nil
        {
            let listensOnAll = ["0.0.0.0", "::", ""].contains(facts.process.bind)
            let target = listensOnAll ? host : StartReport.bracketed(facts.process.bind)
            let address = "\(target):\(master.ports.http)"
            if TLSEndpoint.masterHTTP.scheme == "http" {
                lines.append("try it: curl -F file=@/etc/hostname http://\(address)/submit")
            } else {
                // Unlike curl, `weed upload` finds the certificates in security.toml.
                let directory = (try? SecurityFile.configDirectory(in: ProcessSetup.arguments))?
                    .directory
                let flag = directory.map { " -config_dir=\($0.shellWord)" } ?? ""
                lines.append(
                    "try it: weed upload\(flag) -master=\(address.shellWord) /etc/hostname")
            }
        }
    }

    /// Encloses an IPv6 address in brackets, for use with a port.
    private static func bracketed(_ host: String) -> String {
        host.contains(":") && !host.hasPrefix("[") ? "[\(host)]" : host
    }

    private mutating func add(
        _ name: String, _ host: String, _ ports: StartFacts.Ports, _ tls: TLSEndpoint
    ) {
        add(name, "\(tls.scheme)://\(host):\(ports.http)")
        if !ports.areUsual {
            add("", "gRPC on port \(ports.grpc): \(host):\(ports.http).\(ports.grpc)")
        }
    }

    private mutating func add(_ name: String, _ text: String) {
        let blanks = String(repeating: " ", count: max(1, 15 - name.count))
        lines.append("  \(name)\(blanks)\(text)")
    }

    private mutating func addData(_ settings: VolumeSettings) {
        add("data", settings.directories.map(\.path).joined(separator: ", "))
        if settings.directoriesAreDefault {
            add("", "no -dir was given: the system may clear this directory")
        }
    }

    private mutating func addSync(_ settings: VolumeSettings) {
        add("sync", "\(settings.sync): \(settings.sync.meaning)")
    }

    private mutating func addRecovery(_ settings: VolumeSettings, _ facts: StartFacts) {
        addSync(settings)
        let volumes = facts.volumeCount == 1 ? "1 volume" : "\(facts.volumeCount) volumes"
        add("recovery", "\(volumes) in \(StartReport.seconds(.seconds(facts.recoverySeconds)))")
        for line in facts.recoveryLines { add("", line) }
        if let line = OpenFiles.shortage(volumes: facts.volumeCount) { add("open files", line) }
    }

    /// Formats a duration, such as `0.8 ms`, `35 ms` or `1.25 s`.
    static func seconds(_ duration: Duration) -> String {
        let (whole, attoseconds) = duration.components
        let microseconds = whole * 1_000_000 + attoseconds / 1_000_000_000_000
        if microseconds < 10_000 { return "\(Double(microseconds / 100) / 10) ms" }
        if microseconds < 1_000_000 { return "\(microseconds / 1000) ms" }
        return "\(Double(microseconds / 10_000) / 100) s"
    }
}
