/// The questions that a copier asks the leader of the cluster into which it copies.
package protocol ArrivalAccess: Sendable {
    /// Returns whether the volumes fit.
    func forecastRoom(for volumes: [ArrivingVolume]) async throws(StepError) -> RoomForecast
    func admit(_ request: ArrivalRequest) async throws(StepError) -> ArrivalReply
}
