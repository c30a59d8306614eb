import ClusterClient
import CommandSupport
import Flags
import Model
import Platform
import Sockets

/// `weed certs`: certificates, keys and `security.toml` for a cluster.
struct CertsCommand: Previewable {
    static let command = Command(
        "certs", "Create a CA, and a certificate and security.toml for each host.",
        details: """
            weed certs -dir=./certs master1+10.0.0.1 10.0.0.2 10.0.0.3
            weed certs -dir=./certs 10.0.0.4

            Copy the files in hosts/<host> to /etc/seaweedfs on that host, and those in client to \
            machines that only run commands. Keep ca off the servers: it is needed only to add a \
            host, as the second line does. Nothing is overwritten: to renew a certificate, move \
            its directory away and run the command again.
            """, DryRun.option(CertsCommand.init))

    private let directory: String
    private let installDirectory: String
    private let isInPlace: Bool
    private let days: Int
    private let mode: String
    /// The names of each host, of which the first also names its directory.
    private let hosts: [[String]]

    init(_ flags: FlagReader) {
        (directory, installDirectory, isInPlace, days, mode) = flags.local { flags in
            (
                flags.path("dir", default: "certs", for: .output, "Directory to write to."),
                flags.value(
                    "installDir", default: "/etc/seaweedfs",
                    "Directory that the files are copied to; security.toml names them there."),
                flags.isOn(
                    "inPlace", "Name the files where they are written, for use with -config_dir."),
                flags.value("days", default: 730, "Days that new certificates are valid."),
                flags.value(
                    "mode", default: "require",
                    "tls.mode of new files: require for a new cluster, allow to begin the rollout "
                        + "in a running one, or prefer.")
            )
        }
        hosts = flags.arguments(
            "host", isRequired: true,
            "A host name or IP address as in -ip; join the names of one host with +."
        ).flatMap { $0.lowercased().split(separator: ",") }.map {
            $0.split(separator: "+", omittingEmptySubsequences: false).map(String.init)
        }
    }

    func check() throws {
        guard !hosts.isEmpty else { throw UsageError("name at least one host") }
        if let name = hosts.joined().first(where: { !CertificateAuthority.isValidHost($0) }) {
            throw UsageError(
                "\(name.debugDescription) is neither a host name nor an IP address (give no port)")
        }
        var seen: Set<String> = []
        if let twice = hosts.first(where: { !seen.insert($0[0]).inserted }) {
            throw UsageError("\(twice[0]) is named twice")
        }
        guard (1...CertificateDirectory.authorityDays).contains(days) else {
            throw UsageError("-days must be from 1 to \(CertificateDirectory.authorityDays)")
        }
        guard let parsedMode = TLSStatus.Mode(rawValue: mode), parsedMode != .off else {
            throw UsageError("-mode must be allow, prefer or require")
        }
        guard !directory.isEmpty else { throw UsageError("-dir must not be empty") }
        guard installDirectory.hasPrefix("/") else {
            throw UsageError("-installDir must be an absolute path")
        }
    }

    func preview(_ preview: Preview) throws {
        try OutputPath.checkWritable(directory: directory)
        // Opening a directory that is in use only reads it, and checks its CA.
        if ["ca", "hosts", "client"].contains(where: { PosixDisk().exists("\(directory)/\($0)") }) {
            _ = try CertificateDirectory(directory)
        }
        for place in ["ca"] + hosts.map({ "hosts/\($0[0])" }) + ["client"] {
            let path = "\(directory)/\(place)"
            preview.add(path) { PosixDisk().exists(path) ? "would be kept" : "would be created" }
        }
    }

    func run() throws {
        let target = try CertificateDirectory(directory)
        if target.isNew { Terminal.out("created \(PathText.shown(directory))/ca") }
        let ownMachine = ["localhost", "127.0.0.1", "::1"]
        for names in hosts {
            try write(
                "hosts/\(names[0])", in: target, name: String(names[0].prefix(64)),
                hosts: names + ownMachine.filter { !names.contains($0) })
        }
        try write("client", in: target, name: "client", hosts: [])
        Terminal.out("\nNext steps:")
        for (index, step) in nextSteps(hasNewAuthority: target.isNew).enumerated() {
            Terminal.out("  \(index + 1). \(step)")
        }
    }

    /// Returns the instructions that tell the operator how to install and check the new files.
    private func nextSteps(hasNewAuthority: Bool) -> [String] {
        let root = PathText.shown(directory).shellWord
        let destination = PathText.shown(installDirectory).shellWord
        var steps =
            isInPlace
            ? [
                "Start each server with -config_dir=\(root)/hosts/<host>.",
                "Run commands with -config_dir=\(root)/client.",
            ]
            : [
                "Install each host's files on that host, for the user that runs weed:\n"
                    + "       install -D -o weed -m 600 -t \(destination) \(root)/hosts/<host>/*",
                "Copy \(root)/client/* to \(destination) on machines that only run commands. "
                    + "Each security.toml expects its certificates in that directory; -installDir "
                    + "chooses another.",
            ]
        steps.append(
            "Once the servers run with these files, check them: weed status -master=<host:port>")
        if mode != "require" {
            steps.append(
                "Change tls.mode to \(mode == "allow" ? "prefer, then to " : "")require, on all "
                    + "servers and clients. Then set jwt.signing.enforce and guard.enforce to true."
            )
        }
        steps.append("Keep \(root)/ca off the servers.")
        if hasNewAuthority {
            steps.append(
                "Only if this CA replaces another: follow \"Rotating the CA\" in the manual instead, "
                    + "because these files have a new token key.")
        }
        return steps
    }

    /// Issues a certificate into the subdirectory `place`; `hosts` is empty for a client.
    private func write(
        _ place: String, in target: CertificateDirectory, name: String, hosts: [String]
    ) throws(CommandFailure) {
        let shown = "\(PathText.shown(directory))/\(place)"
        guard !target.contains(place) else {
            return Terminal.out("kept \(shown): it exists; move it away to issue a new certificate")
        }
        let issued: CertificateAuthority.Issued
        do {
            issued = try target.authority.issue(name: name, hosts: hosts, days: days)
        } catch {
            throw CommandFailure("\(error)")
        }
        let file = SecurityTemplate(
            directory: isInPlace ? "\(target.path)/\(place)" : installDirectory, mode: mode,
            tokenKey: hosts.isEmpty ? nil : target.tokenKey)
        try target.create(
            place,
            files: [
                "ca.crt": target.authorityFile, "tls.crt": issued.certificate,
                "tls.key": issued.key,
                "security.toml": Array(file.text.utf8),
            ])
        Terminal.out("created \(shown)")
    }
}
