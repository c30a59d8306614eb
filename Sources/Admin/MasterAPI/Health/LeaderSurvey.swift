import Master

/// What the health issues, the report and the status page all derive from the leader's view.
///
/// A request makes one survey, because the advice on disks can read every volume.
struct LeaderSurvey {
    let leader: ClusterView.LeaderHealth
    let advice: Advice
    let summary: ClusterSummary
    let service: ServiceCheck
    let faults: MachineFaults
    /// The value is `nil` unless `weed server -eachDisk` runs a server.
    let disks: DiskAdvice?

    /// Returns `nil` unless this master is the leader.
    init?(_ view: ClusterView, _ core: MasterCore) {
        guard let leader = view.leader else { return nil }
        self.leader = leader
        let masters = MemberRow.rows(core, view.masters)
        service = ServiceCheck(leader, masterCount: masters.count)
        faults = MachineFaults(leader, liveMasters: masters.filter { !$0.isSilent }.map(\.address))
        var advice = Advice(leader, master: core.advertised, backups: BackupHealth(core).all)
        advice.isWritable = service.isWritable
        self.advice = advice
        summary = ClusterSummary(leader)
        disks = DiskAdvice(advice, summary)
    }
}
