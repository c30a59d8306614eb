import Master

/// What the health issues, the report and the status page all derive from the leader's view.
///
/// A request makes one survey, because the advice on disks can read every volume.
struct LeaderSurvey {
    let leader: ClusterView.LeaderHealth
    let advice: Advice
    let summary: ClusterSummary
    /// The value is `nil` unless `weed server -eachDisk` runs a server.
    let disks: DiskAdvice?

    /// Returns `nil` unless this master is the leader.
    init?(_ view: ClusterView, _ core: MasterCore) {
        guard let leader = view.leader else { return nil }
        self.leader = leader
        advice = Advice(leader, master: core.advertised, backups: BackupHealth(core).all)
        summary = ClusterSummary(leader)
        disks = DiskAdvice(advice, summary)
    }
}
