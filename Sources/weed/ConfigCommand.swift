internal import ClusterClient
internal import Flags
internal import Security
internal import ReplicaControl

/// `weed config`: shows the value and the source of each setting of a server.
enum ConfigCommand {
    static let command = Command(
        "config", "Show the effective configuration of a server.",
        details: """
            weed config server -options=/etc/weed/weed.toml

            Insert `config` into a server's command line to print each flag's value and source \
            without starting the server. Exits with 2 for an invalid flag, and with 78 for invalid \
            security settings or a certificate that its peers would reject, so it can be used \
            as a check before a restart.
            """,
        commands: [
            part(ServerCommand.self, "server"), part(MasterCommand.self, "master"),
            part(VolumeCommand.self, "volume"),
        ])

    private static func part<Task: Runnable & ServerRunnable & SendableMetatype>(
        _ task: Task.Type, _ name: String
    )
        -> Command
    {
        Command(
            name, "Show the effective configuration of `weed \(name)`.", ShownSettings<Task>.init)
    }
}

/// Shows the flags of a server in place of starting it.
private struct ShownSettings<Task: Runnable & ServerRunnable>: Runnable {
    private let task: Task
    private let settings: [FlagSetting]
    private let format: OutputFormat

    init(_ flags: FlagReader) {
        task = Task(flags)
        settings = flags.settings()
        flags.section("Output")
        format = OutputFormat(flags)
    }

    func check() throws { try task.check() }

    func run() throws {
        let security = try SecurityFile.monitor().current
        let tls = TLSConfiguration(security, for: task)
        var warnings = try AccessSettings(task.process, ownAddress: "", security: security)
            .warnings(security)
        warnings +=
            ServiceUser()?.warnings(about: [security.path].compactMap(\.self) + tls.files) ?? []
        do {
            warnings += try TLSSetup.check(tls)
        } catch {
            throw CommandFailure.state(error.description)
        }
        for line in warnings { Terminal.error("weed: warning: \(line)") }
        // A flag that is also a security setting is shown once, with its effective value.
        let given = Set(self.settings.filter { $0.value != nil }.map(\.name))
        let names = (AccessSettings.names + TLSConfiguration.names).filter {
            security[$0] != nil && !given.contains($0)
        }
        let settings = self.settings.filter { !names.contains($0.name) }
        var more = names.map { name in
            let value = AccessSettings.isSecret(name) ? "(hidden)" : security[name] ?? ""
            return (name, value, security.source(of: name))
        }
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
