package import Model
package import WireMessages

extension MasterPb_Heartbeat {
    /// The problems of the server's directories, which are also sent as texts for earlier releases.
    package var reportedProblems: [DirectoryProblem] {
        get {
            guard !problems.isEmpty else { return LegacyError.problems(directoryProblems) }
            return problems.map {
                DirectoryProblem(
                    .init(rawValue: $0.kind) ?? .unknown, in: $0.directory, $0.text,
                    volumes: $0.volumeIds)
            }
        }
        set {
            directoryProblems = newValue.texts
            problems = newValue.map { problem in
                .with {
                    $0.kind = problem.kind.rawValue
                    $0.directory = problem.directory
                    $0.text = problem.text
                    $0.volumeIds = problem.volumes
                }
            }
        }
    }
}
