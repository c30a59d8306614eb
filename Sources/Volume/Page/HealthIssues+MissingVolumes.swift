import Needles
import Pages

extension VolumeService {
    /// The volumes that earlier directories at this server's paths held.
    var missingVolumeIssues: [HealthIssue] {
        store.missingVolumeProblems.sorted { $0.key < $1.key }.map { path, problem in
            HealthIssue(
                .atRisk, "Volumes of \(path) are missing", reasons: [problem],
                remedy: "New files are stored in this directory meanwhile.")
        }
    }
}
