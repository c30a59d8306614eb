import ClusterClient
import CommandSupport
import Flags
import FoundationEssentials
import Glibc
import Model
import Platform
import RaftLog
import ReplicaControl
import Security

/// `weed config`: shows the value and the source of each setting of a server.
enum ConfigCommand {
    static let command = Command(
        "config", "Show the effective configuration of a server.",
        details: """
            weed config
            weed config server -options=/etc/weed/weed.toml

            Insert `config` into a server's command line to print each flag's value and source \
            without starting the server. Exits with 2 for an invalid flag, and with 78 for invalid \
            security settings or a certificate that its peers would reject, so it can be used \
            as a check before a restart. On an installed machine, `weed config` alone is `weed \
            config service`.
            """,
        commands: [
            Command("service", "Show the effective configuration of the installed service.") {
                ShownService(format: OutputFormat($0))
            },
            part("server", ServerCommand.init), part("master", MasterCommand.init),
            part("volume", VolumeCommand.init), part("s3", GatewayCommand.init),
        ])

    /// Returns the subcommand that reads a server's flags, and shows them instead of starting it.
    private static func part(
        _ name: String, _ make: @escaping @Sendable (FlagReader) -> any Runnable & ServerRunnable
    ) -> Command {
        Command(name, "Show the effective configuration of `weed \(name)`.") {
            ShownSettings(make($0), $0)
        }
    }
}

/// Shows the flags of the servers that systemd starts on this machine.
///
/// The JSON output is an object with one member for each server command.
private struct ShownService: Runnable {
    let format: OutputFormat

    func run() throws {
        guard let service = try InstalledService() else {
            throw UsageError(
                "/etc/weed has no configuration: use `weed config server -options=<file>`")
        }
        // The service sees its own variables, and none of this shell's.
        for name in ProcessInfo.processInfo.environment.keys where name.hasPrefix("WEED_") {
            _ = unsafe unsetenv(name)
        }
        for (name, value) in service.environment { _ = unsafe setenv(name, value, 1) }
        for command in service.commands {
            let options = "-options=\(service.path)"
            guard
                case .run(let task, let notes) = try Weed.read([
                    "config", command, options, "-o=\(format.rawValue)",
                ])
            else { continue }
            let isFirst = command == service.commands[0]
            switch format {
            case .text: Terminal.out("\(isFirst ? "" : "\n")# weed \(command) \(options)")
            case .json: Terminal.out("\(isFirst ? "{" : ",")\"\(command)\":")
            }
            for note in notes { Terminal.error("weed: \(note)") }
            try task.run()
        }
        if format == .json { Terminal.out("}") }
    }
}

/// Shows the flags of a server in place of starting it.
private struct ShownSettings: Runnable {
    private let task: any Runnable & ServerRunnable
    private let settings: [FlagSetting]
    private let format: OutputFormat

    init(_ task: any Runnable & ServerRunnable, _ flags: FlagReader) {
        self.task = task
        settings = flags.settings()
        flags.section("Output")
        format = OutputFormat(flags)
    }

    func check() throws { try task.check() }

    /// Returns the row for the address that a master without `-ip` takes from its directory.
    private func storedAddress() throws -> (name: String, value: String, source: String)? {
        guard task.process.ip == nil, let directory = try task.masterDirectory(),
            let record = try? RaftOffline.observe(directory + "/raft").log?.advertise,
            let host = HostPort(record.address)?.host,
            record.replacementHost(listeningOn: task.process.bind ?? "0.0.0.0") == nil
        else { return nil }
        // The volume server of `weed server` does not use the stored address.
        return (
            task is MasterCommand ? "ip" : "master.address", host,
            "stored in \(directory); -ip replaces it"
        )
    }

    func run() throws {
        if task.process.optionsPath == nil, let service = try? InstalledService() {
            Terminal.error(
                "weed: these are not the settings of the installed service, which reads "
                    + "\(service.path): `weed config` shows those")
        }
        let security = try SecurityFile.monitor().current
        let tls = TLSConfiguration(security, for: task)
        let address = AdvertisedAddress.bare(task.process.ip ?? task.process.bind ?? "")
        var warnings = try AccessSettings(task.process, ownAddress: address, security: security)
            .warnings(security)
        warnings +=
            ServiceUser()?.warnings(about: [security.path].compactMap(\.self) + tls.files) ?? []
        do {
            warnings += try TLSSetup.check(tls)
            _ = try TierSettings.read(security)
        } catch {
            throw CommandFailure.state(error.description)
        }
        do {
            if let path = task.process.accessLog, path != "-" {
                try OutputPath.checkWritable(file: path)
            }
        } catch {
            // This is no failure, because the service may run as another user.
            warnings.append("-accessLog: \(error.description)")
        }
        if let gateway = try task.gatewayFlags.map({ try GatewaySettings($0) }) {
            let (serious, others) = gateway.remarks(
                on: try gateway.keys(in: gateway.read(gateway.flags.config)))
            for line in others { Terminal.error("weed: \(line)") }
            warnings += serious
        }
        for line in warnings { Terminal.error("weed: warning: \(line)") }
        // A flag that is also a security setting is shown once, with its effective value.
        let given = Set(self.settings.filter { $0.value != nil }.map(\.name))
        let names = (AccessSettings.names + TLSConfiguration.names + TierSettings.names).filter {
            security[$0] != nil && !given.contains($0)
        }
        let stored = try storedAddress()
        let settings = self.settings.filter { !names.contains($0.name) && $0.name != stored?.name }
        // These are the settings from `security.toml`, each with its value and its source.
        var more = names.map { name in
            let value = AccessSettings.isSecret(name) ? "(hidden)" : security[name] ?? ""
            return (name, value, security.source(of: name))
        }
        if let stored { more.append((stored.name, stored.value, stored.source)) }
        let source = security.path == nil ? SecurityFile.summary(of: security) : "found by search"
        more.append(("security.file", security.path ?? "none", source))
        switch format {
        case .text:
            var table = TextTable("FLAG", "VALUE", "SOURCE")
            for setting in settings {
                let words = setting.standard.isEmpty ? "-" : "(\(setting.standard))"
                table.add(setting.name, setting.value ?? words, "\(setting.source)")
            }
            for (name, value, source) in more { table.add(name, value, source) }
            Terminal.out(table.text)
            let caveat = warnings.isEmpty ? "" : ", but see the warnings above"
            Terminal.error("weed: the configuration is valid\(caveat)")
        case .json:
            var json = JSONWriter(pretty: true)
            json.object { json in
                for setting in settings {
                    json.object(setting.name) { json in
                        json.key("value")
                        if let value = setting.value { json.value(value) } else { json.null() }
                        json.field("source", "\(setting.source)")
                    }
                }
                for (name, value, source) in more {
                    json.object(name) { json in
                        json.field("value", value)
                        json.field("source", source)
                    }
                }
            }
            Terminal.out(json.text)
        }
    }
}
