import ClusterClient
import CommandSupport
import ReplicaControl

/// The result of a command for one file.
struct FileOutcome<Value: Sendable & Encodable>: Sendable {
    let fid: String
    let result: Result<Value, ClusterError>

    /// Returns the output for `-o json`, in which the value of a success has the key `name`.
    static func json(_ outcomes: [FileOutcome], successKey name: String) -> String {
        var json = JSONWriter()
        json.array { list in
            for outcome in outcomes {
                list.object {
                    $0.field("fid", outcome.fid)
                    switch outcome.result {
                    case .success(let value): $0.field(name, document: value)
                    case .failure(let error): $0.field("error", error.description)
                    }
                }
            }
        }
        return json.text
    }

    /// Throws if a file has failed; `participle` names the operation, as in `deleted`.
    static func requireSuccess(_ outcomes: [FileOutcome], _ participle: String)
        throws(CommandFailure)
    {
        let failed = outcomes.count { if case .failure = $0.result { true } else { false } }
        guard failed == 0 else {
            throw CommandFailure(
                "\(failed) of \(outcomes.count) files were not \(participle); see above")
        }
    }
}
