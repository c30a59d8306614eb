import Needles
import Pages

extension VolumeService {
    /// One health issue for each data directory that no longer contains the volumes it once had.
    var missingVolumeIssues: [HealthIssue] {
        store.missingVolumeProblems.sorted { $0.key < $1.key }.map { path, problem in
            HealthIssue(
                .atRisk, "Volumes of \(path) are missing", reasons: [problem],
                remedy: "New files are stored in this directory meanwhile.")
        }
    }
}
