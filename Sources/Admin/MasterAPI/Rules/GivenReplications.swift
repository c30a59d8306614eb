import Master
import Model

/// The `-defaultReplication` flags of all masters that have one.
struct GivenReplications {
    private let flags: [(master: String, setting: ReplicaPlacement)]

    init(_ core: MasterCore) {
        let all =
            [(core.advertised, core.configuration.defaultReplication)]
            + core.followers.reports.map { ($0.address, $0.givenReplication) }
        flags = all.compactMap { master, setting in setting.map { (master, $0) } }
    }

    /// Returns a line for each master whose flag would replace this setting.
    func conflicts(with setting: ReplicaPlacement) -> [String] {
        flags.filter { $0.setting != setting }.map {
            "master \($0.master) runs with -defaultReplication=\($0.setting)"
        }
    }
}
