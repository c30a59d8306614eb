import Allocation
package import ClusterClient
import FoundationEssentials
package import Model
package import Platform
package import ReplicaControl

extension AdminSession {
    /// Returns all rules, or the one for `collection`; `nil` if the leader does not serve rules.
    package func rules(for collection: String? = nil) async throws(ClientFailure) -> [RuleReport]? {
        struct Reply: Decodable { var rules: [RuleReport] }
        let parameters = collection.map { [("collection", $0)] } ?? []
        return try await client.find(Reply.self, at: "/col/rules", parameters)?.rules
    }

    /// Changes a rule by the parameters of `/col/rule`, and returns the result.
    package func changeRule(_ name: String, _ parameters: [(String, String)])
        async throws(ClientFailure) -> RuleReport
    {
        struct Reply: Decodable { var rule: RuleReport }
        let response = try await client.send(
            "POST", "/col/rule", [("collection", name)] + parameters
        ).response
        if let reply = response.decoded(Reply.self) { return reply.rule }
        guard [400, 406, 503].contains(response.status) else {
            throw response.status < 400 || response.status == 404
                ? try await lackOfRules() : ClientFailure("\(leader.http): \(response.failure)")
        }
        throw ClientFailure(response.errorMessage)
    }

    /// Throws if the stored rules and `added` would together exceed the limits.
    package func requireRoom(for added: [CollectionRule]) async throws(ClientFailure) {
        var table = RuleTable()
        for rule in (try await rules() ?? []).map(\.rule) + added
        where table.replace(table[rule.name.text], with: rule) != .applied {
            throw ClientFailure("\(RuleTable.limits), so nothing was changed")
        }
    }

    /// Returns the reason why the leader does not serve the routes of rules.
    package func lackOfRules() async throws(ClientFailure) -> ClientFailure {
        try await catalogAccess() == .disabled
            ? AdminSession.disabledHTTP
            : ClientFailure("\(leader.http) has no rules for collections: it runs SeaweedFS")
    }
}

/// A file with a JSON list of rules, as a backup and `weed collection rules -o json` write it.
package enum RuleFile {
    package static let sizeLimit = 64 << 20

    /// Keeps an error, so that its message can name the entry's position.
    private struct Entry: Decodable {
        let report: Result<RuleReport, any Error>

        init(from decoder: any Decoder) { report = Result { try RuleReport(from: decoder) } }
    }

    /// Reads the rules, and throws unless all are valid.
    package static func read(_ path: String, on disk: any Disk) throws -> [CollectionRule] {
        try parse(disk.readFile(path, limit: sizeLimit), of: path)
    }

    /// Like ``read(_:on:)``, for content that has been read already.
    package static func parse(_ content: [UInt8], of path: String) throws -> [CollectionRule] {
        var bytes = content[...]
        if bytes.starts(with: [0xEF, 0xBB, 0xBF]) { bytes.removeFirst(3) }
        let entries: [Entry]
        do {
            entries = try JSONDecoder().decode([Entry].self, from: Data(bytes))
        } catch {
            // The decoder names no line.
            var place = ""
            do throws(JSON.Invalid) { _ = try JSON(content) } catch {
                place = ": see line \(error.line)"
            }
            throw ClientFailure(
                "\(path) is not a JSON list of rules, such as `weed collection rules -o json` prints\(place)"
            )
        }
        var names: Set<ExactName> = []
        return try entries.enumerated().map { index, entry in
            do {
                let report = try entry.report.get()
                if let key = report.unknownKeys.first {
                    throw RuleError("\"\(key.prefix(64))\" is no field of a rule")
                }
                guard names.insert(report.rule.name).inserted else {
                    throw RuleError("\(report.rule.name.text.shellWord) has a rule already")
                }
                guard !report.rule.isEmpty else { throw RuleError("it sets no field") }
                try report.rule.check()
                return report.rule
            } catch {
                let reason = (error as? RuleError)?.description ?? "it is not an object"
                throw ClientFailure("\(path), rule \(index + 1): \(reason)")
            }
        }
    }

    /// Returns the content of a file with these rules.
    package static func content(_ rules: [CollectionRule]) -> [UInt8] {
        Array((RuleReport.json(rules.map { RuleReport($0) }) + "\n").utf8)
    }
}
