package import Model
package import ReplicaControl

/// The leader's part in copying whole volumes into its cluster, by a mirror or by a restore.
///
/// It says beforehand whether the volumes fit, when each may begin, and where it should be created.
///
/// A *copier* is the mirror process or the restore. It *holds* each volume that it is writing; see
/// ``ArrivalTable``.
package struct Reception: Sendable {
    private let environment: any ClusterEnvironment
    private let defaultReplication: ReplicaPlacement

    package init(_ environment: any ClusterEnvironment, defaultReplication: ReplicaPlacement) {
        self.environment = environment
        self.defaultReplication = defaultReplication
    }

    /// Estimates whether the volumes fit.
    ///
    /// Throws while the leader waits for its servers, because their room is not known yet.
    package func forecast(_ volumes: [ArrivingVolume]) throws(StepError) -> RoomForecast {
        let forecaster = try environment.withState { scheduler, map, conditions in
            conditions.isWarmingUp ? nil : makeForecaster(volumes, scheduler, map, conditions)
        }
        guard let forecaster else {
            throw StepError(.failed, "its new leader waits for the volume servers")
        }
        return forecaster.forecast()
    }

    private func makeForecaster(
        _ volumes: [ArrivingVolume], _ scheduler: Scheduler, _ map: some ClusterMap,
        _ conditions: Conditions
    ) -> RoomForecaster {
        let planner = scheduler.planner(map, conditions)
        return RoomForecaster(
            planner, for: volumes, ArrivalSettings(planner, defaultReplication: defaultReplication))
    }

    /// Renews a copier's holds, and admits as many of the volumes that it wants as there is room
    /// for.
    package func admit(_ request: ArrivalRequest) throws(StepError) -> ArrivalReply {
        let admission = try environment.withState { scheduler, map, conditions in
            admit(request, &scheduler, map, conditions)
        }
        environment.notifyStateChanged()
        return admission
    }

    private func admit(
        _ request: ArrivalRequest, _ scheduler: inout Scheduler, _ map: some ClusterMap,
        _ conditions: Conditions
    ) -> ArrivalReply {
        let ended = scheduler.arrivals.hold(
            only: request.held, for: request.copier, now: conditions.now)
        scheduler.markDirty(ended)
        guard !request.wanted.isEmpty else { return ArrivalReply(count: 0) }
        let settings = ArrivalSettings(
            scheduler.planner(map, conditions), defaultReplication: defaultReplication)
        var remaining = request.remainingBytes
        for (count, volume) in request.wanted.enumerated() {
            if var delay = ArrivalPlanner(scheduler.planner(map, conditions), for: volume, settings)
                .delay(remainingBytes: remaining)
            {
                // The volumes before this one have been admitted.
                delay.count = count
                return delay
            }
            scheduler.arrivals.hold(volume, for: request.copier, now: conditions.now)
            remaining -= min(remaining, volume.bytes)
        }
        return ArrivalReply(count: request.wanted.count)
    }

    /// Where an admitted volume should be created.
    package struct Place: Sendable {
        package let diskType: String
        /// The servers, as `host:port`, that should get no replica, because others have more room.
        package let avoided: Set<String>
    }

    /// Returns the place for a volume, or `nil` if no copier has announced it.
    package func place(for id: VolumeID) throws(StepError) -> Place? {
        try environment.withState { scheduler, map, conditions in
            place(for: id, scheduler, map, conditions)
        }
    }

    private func place(
        for id: VolumeID, _ scheduler: Scheduler, _ map: some ClusterMap, _ conditions: Conditions
    ) -> Place? {
        guard let volume = scheduler.arrivals[id]?.volume else { return nil }
        let planner = scheduler.planner(map, conditions)
        let arrival = ArrivalPlanner(
            planner, for: volume, ArrivalSettings(planner, defaultReplication: defaultReplication))
        let all = map.connectedServers.map(\.url)
        return Place(
            diskType: arrival.destination.firstDiskType,
            avoided: Set(all).subtracting(arrival.preferredServers?.map(\.url) ?? all))
    }
}
