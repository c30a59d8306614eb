import BucketMessages
import ClusterClient
import CommandSupport
import FoundationEssentials
import Gateway
import Log
import Model

/// Waits until the gateways have answered a key command's questions, and tells the operator the result.
struct GatewayWait: Sendable {
    typealias Findings = KeyInquiry.Findings

    /// How long the gateways have; each reports every 5 s, and looks at its key file every 2 s.
    static let timeout = Duration.seconds(15)
    private static let pause = Duration.milliseconds(100)
    /// The most gateways that a message names.
    private static let nameLimit = 32

    let inquiry: KeyInquiry
    let cluster: KeyCluster
    let path: String
    /// Whether an earlier run has left the keys unconfirmed, which a silent cluster does not settle.
    var isRepeated = false

    /// Returns what the gateways have said when nothing is open any more, or the time is over.
    func findings() throws -> Findings {
        guard !cluster.isOff else { return Findings(unasked: ["-master is none"]) }
        return try ClusterClient.with(masters: .standard) { await poll($0) }
    }

    /// Throws unless all gateways refuse the revoked keys, or there is no sign of a gateway.
    func run() throws {
        let findings = try findings()
        if inquiry.revokes, !findings.failures.isEmpty {
            let lines = findings.failures.map { "  " + Terminal.line($0) }
            throw CommandFailure(
                "the key may still work:\n"
                    + lines.listed(Self.nameLimit, separator: "\n")
                    + "\nThen run this command again, to check. If this is not the cluster of "
                    + "\(Terminal.line(path)), give -master=<host:port>, or -master=none.")
        }
        for line in findings.failures + findings.warnings {
            Terminal.error(Terminal.line("weed: warning: \(line)"), .warning)
        }
        let names = findings.confirmed.sorted().listed(Self.nameLimit)
        if findings.confirmed.isEmpty, findings.failures.isEmpty {
            let reason = findings.unasked.joined(separator: "; ")
            Terminal.error(
                Terminal.line(
                    "weed: no gateway was asked (\(reason)); if one is running, name its masters "
                        + "with -master"))
        } else if inquiry.revokes {
            Terminal.error(Terminal.line("weed: confirmed by the gateways \(names)"))
        }
    }

    private func poll(_ client: ClusterClient) async -> Findings {
        let deadline = ContinuousClock.now + Self.timeout
        var lines: [String: LeaderLine] = [:]
        while true {
            var findings = Findings()
            let users = KeyFileUse.users(of: path)
            var heard: Set<UInt64> = []
            for target in cluster.targets(users) {
                let master = target.masters.argument
                var line = lines[master] ?? LeaderLine(target.masters, client)
                defer { lines[master] = line }
                do throws(LeaderLine.Failure) {
                    let all = try await line.ask(request(for: target), until: deadline).keyAnswers
                    for gateway in all ?? [] {
                        inquiry.judge(
                            gateway, usesFile: users.contains { $0.instance == gateway.instance },
                            isGuess: target.isGuess, master: master, into: &findings)
                    }
                    if target.isGuess, all?.isEmpty == false {
                        findings.warn(
                            "no gateway on this machine is known to use \(path), so those of "
                                + "\(master) were asked; -master names another cluster")
                    }
                    heard.formUnion((all ?? []).compactMap(\.instance))
                    findings.unasked.append("the cluster of \(master) has none running")
                } catch {
                    await judge(error, of: target, line, into: &findings)
                    findings.unasked.append(error.reason)
                }
            }
            for user in users where !heard.contains(user.instance) {
                findings.fail(
                    "the gateway on port \(user.port) of this machine has not answered through its "
                        + "masters", isFinal: false)
            }
            guard findings.isOpen, ContinuousClock.now < deadline,
                (try? await Task.sleep(for: Self.pause)) != nil
            else { return findings }
        }
    }

    private func request(for target: KeyCluster.Target) -> LeaderRequest {
        var request = LeaderRequest(.askGateways)
        let json = try? JSONEncoder().encode(inquiry.questions(isGuess: target.isGuess))
        request.details = String(decoding: json ?? Data(), as: UTF8.self)
        return request
    }

    /// Adds a failure, unless the cluster has no gateway or there is no sign that it exists.
    private func judge(
        _ failure: LeaderLine.Failure, of target: KeyCluster.Target, _ line: LeaderLine,
        into findings: inout Findings
    ) async {
        var names: [String]?
        var isFinal = !inquiry.revokes
        switch failure {
        case .absent: guard target.mustAnswer || isRepeated else { return }
        case .passing: break
        case .forbidden:
            names = await line.listedGateways()
            isFinal = true
        case .unsupported:
            names = await line.listedGateways()
            guard names.map({ !$0.isEmpty }) ?? target.mustAnswer else { return }
            isFinal = true
        }
        let subject = names.flatMap { $0.isEmpty ? nil : $0.listed(Self.nameLimit) }
        findings.fail(
            "\(subject ?? "the gateways") cannot be asked: \(failure.reason)", isFinal: isFinal)
    }
}
