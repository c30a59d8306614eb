import ClusterClient
import CommandSupport
import Flags
import Model
import Platform

/// The configuration of the servers that the package's systemd units run on this machine.
struct InstalledService {
    /// The server commands that read the options file.
    let commands: [String]
    /// The path of the options file.
    let path: String
    /// The variables from the unit's environment file, which include those of an S3 key file.
    private(set) var environment: [String: String] = [:]
    private let file: SettingsFile

    /// Loads the configuration below `root`, or returns `nil` if there is none.
    ///
    /// `cluster.toml` comes first, because the package installs `weed.toml` on every machine.
    init?(root: String = "/etc") throws(UsageError) {
        if let cluster = try InstalledService.load("\(root)/weed/cluster.toml") {
            commands = ["master", "volume"]
            path = "\(root)/weed/cluster.toml"
            file = cluster
            return
        }
        let variables = try InstalledService.load("\(root)/default/weed")
        let path = variables?["WEED_OPTIONS"]?.text ?? "\(root)/weed/weed.toml"
        guard let file = try InstalledService.load(path) else { return nil }
        commands = ["server"]
        self.path = path
        self.file = file
        for name in variables?.names ?? [] {
            environment[name] = variables?[name]?.text
        }
    }

    /// Whether this machine has a configuration, even one that cannot be read.
    static var exists: Bool {
        do { return try InstalledService() != nil } catch { return true }
    }

    private static func load(_ path: String) throws(UsageError) -> SettingsFile? {
        let text: String
        do {
            text = try SettingsText.read(path)
        } catch {
            if error.isNotFound { return nil }
            throw UsageError("\(error)")
        }
        return try SettingsFile(text, path: path)
    }

    /// Returns the default of `-master` that the configuration below `root` implies, if any.
    static func masters(root: String = "/etc") throws(UsageError) -> (value: String, path: String)?
    {
        do {
            guard let service = try InstalledService(root: root) else { return nil }
            let addresses = try service.masters().map {
                $0.grpcPort == $0.port + PeerAddress.grpcOffset ? $0.http : $0.long
            }
            return (addresses.joined(separator: ","), service.path)
        } catch {
            throw UsageError(
                "warning: cannot find the masters in this machine's configuration: "
                    + "\(Terminal.line(error.message)); trying \(MasterList.standard.argument). "
                    + "To choose others, pass -master or set WEED_MASTER")
        }
    }

    /// Returns the first of `names` that is set, preferring the environment as a server does.
    private func setting(_ names: String...) -> (text: String, place: String)? {
        for variable in names.map(FlagSources.variableName) {
            if let text = environment[variable] { return (text, variable) }
        }
        return names.lazy.compactMap { file[$0] }.first
    }

    private func masters() throws(UsageError) -> [PeerAddress] {
        let peers = try addresses(setting("master.peers", "peers"))
        guard commands != ["server"] else { return try ownMaster() + peers }
        // A machine with a list of masters may run only a volume server.
        let listed =
            try addresses(setting("volume.master", "volume.mserver", "master", "mserver")) + peers
        return listed.isEmpty ? try ownMaster() : listed
    }

    private func ownMaster() throws(UsageError) -> [PeerAddress] {
        let port = setting("master.port") ?? (text: "9333", place: path)
        guard let number = UInt16(port.text), number > 0 else {
            throw UsageError("\(port.place): \"\(port.text)\" is not a port from 1 to 65535")
        }
        var hosts = [setting("master.ip", "ip"), setting("master.ip.bind", "ip.bind")].compactMap {
            $0
        }
        if hosts.last.map({ HostPort.isUnspecified(AdvertisedAddress.bare($0.text)) }) ?? true {
            hosts = [(text: "localhost", place: path)]
        }
        let grpcPort =
            setting("master.port.grpc").flatMap { $0.text == "0" ? nil : ".\($0.text)" } ?? ""
        var found: [PeerAddress] = []
        for host in hosts {
            let address = HostPort(host: AdvertisedAddress.bare(host.text), port: Int(number))
            found += try addresses((text: "\(address)\(grpcPort)", place: host.place))
        }
        return found
    }

    private func addresses(_ value: (text: String, place: String)?) throws(UsageError)
        -> [PeerAddress]
    {
        guard let value, value.text.lowercased() != "none" else { return [] }
        guard let list = MasterList(argument: value.text) else {
            throw UsageError("\(value.place): \"\(value.text)\" is not a list of host:port")
        }
        return list.masters
    }
}
