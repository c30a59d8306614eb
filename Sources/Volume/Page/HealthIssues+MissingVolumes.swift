import Needles
import Pages

extension VolumeService {
    /// A health issue for each data directory path whose former volumes are missing.
    var missingVolumeIssues: [HealthIssue] {
        store.missingVolumeProblems.sorted { $0.key < $1.key }.map { path, problem in
            HealthIssue(
                .atRisk, "Volumes of \(path) are missing", reasons: [problem],
                remedy: "New files are stored in this directory meanwhile.")
        }
    }
}
