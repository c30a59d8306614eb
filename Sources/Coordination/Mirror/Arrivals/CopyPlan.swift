import Model
package import ReplicaControl

/// The volumes that one site has and the other lacks, with the receiving leader's estimate of
/// whether they fit.
package struct CopyPlan {
    private var volumes: [VolumeID: ArrivingVolume] = [:]
    /// The size of the planned volumes that have not begun.
    private var remainingBytes: UInt64 = 0
    /// The volumes that will be encoded, moved or tiered on arrival, and so go first.
    private var withSteps: Set<VolumeID> = []
    /// What the operator should know before the copy begins.
    private(set) var warning: String?

    /// Plans the copy of those of `ids` of which the target has less than half.
    ///
    /// Both views must be up to date.
    init(
        _ ids: [VolumeID], from source: SiteView, _ sourceSite: SiteOverview, to target: SiteView,
        _ targetSite: SiteOverview
    ) async {
        let lacking = ids.compactMap { ArrivingVolume($0, on: source, sourceSite) }.filter {
            volume in
            guard let own = ArrivingVolume(volume.id, on: target, targetSite) else { return true }
            return own.files < volume.files - volume.files / 2
        }
        guard !lacking.isEmpty else { return }
        for volume in lacking {
            volumes[volume.id] = volume
            remainingBytes &+= volume.bytes
        }
        let name = target.site.name
        do {
            let forecast = try await target.site.forecastRoom(for: lacking)
            withSteps = forecast.withSteps
            warning = forecast.warning(about: name)
        } catch {
            warning = "cannot tell whether the copy fits on \(name): \(error)"
        }
    }

    /// Returns a warning if the volumes of `primary` that a new standby lacks may not fit there.
    package static func warning(
        aboutCopyFrom primary: any SiteAccess, to standby: any SiteAccess,
        _ environment: any MirrorEnvironment
    ) async throws(StepError) -> String? {
        let source = SiteView(primary, environment)
        let target = SiteView(standby, environment)
        let sourceSite = try await source.describe().overview
        let targetSite = try await target.describe().overview
        await source.pollServers()
        await target.pollServers()
        let plan = await CopyPlan(
            source.volumes.sorted(), from: source, sourceSite, to: target, targetSite)
        return plan.warning
            ?? source.serverFailures.first.map { "cannot tell whether the copy fits: \($0)" }
    }

    /// Returns the ids in the order in which they should be copied.
    func ordered(_ ids: [VolumeID]) -> [VolumeID] {
        ids.filter(withSteps.contains) + ids.filter { !withSteps.contains($0) }
    }

    /// Takes a volume out of the plan, and returns it with the size of all that had not begun,
    /// itself included.
    mutating func begin(_ id: VolumeID) -> (volume: ArrivingVolume, remainingBytes: UInt64)? {
        guard let volume = volumes.removeValue(forKey: id) else { return nil }
        defer { remainingBytes &-= volume.bytes }
        return (volume, remainingBytes)
    }
}

extension ArrivingVolume {
    /// Describes a volume that is to be copied from a site; returns `nil` if it is deleted or
    /// empty.
    init?(_ id: VolumeID, on view: SiteView, _ site: SiteOverview) {
        let row: CatalogEntry
        switch view.holding(of: id, ignoringCopies: true) {
        case .open(let found, _), .unavailable(let found?, _): row = found
        case .missing, .deleted, .unavailable: return nil
        }
        let entries = view.entries(of: id)
        let files = entries.map { $0.digest?.files ?? $0.liveFiles }.max() ?? 0
        guard files > 0 else { return nil }
        self.init(id: id, collection: row.collection, bytes: view.liveBytes(of: id), files: files)
        sourceBase = row.base
        let now = site.unixSeconds
        ageSeconds = entries.map(\.lastWrite).max().map { now - min(now, $0) }
    }
}
