package import Model
import RPC
package import ReplicaControl
package import WireMessages

// Converts the values in `ReplicaControl/Arrivals` to and from their gRPC messages, and makes the calls.

extension BaseKind {
    /// Decodes a kind; 0 and unknown numbers stand for none.
    init?(message: UInt32) {
        switch message {
        case 1: self = .shards
        case 2: self = .objects
        default: return nil
        }
    }

    var message: UInt32 {
        switch self {
        case .shards: 1
        case .objects: 2
        }
    }
}

extension MasterPb_ArrivingVolume {
    fileprivate init(_ volume: ArrivingVolume) {
        self.init()
        volumeID = volume.id
        collection = volume.collection
        bytes = volume.bytes
        liveBytes = volume.liveBytes
        files = volume.files
        if let age = volume.ageSeconds { ageSeconds = age }
        if let setting = volume.replication { replication = UInt32(setting.stored) }
        if let type = volume.diskType { diskType = type }
        isStalled = volume.isStalled
        sourceBase = volume.sourceBase?.message ?? 0
    }

    /// The volume, with its numbers capped so that a false size cannot cause an overflow on the
    /// leader.
    package var decoded: ArrivingVolume {
        var volume = ArrivingVolume(
            id: volumeID, collection: collection, bytes: min(bytes, 1 << 46),
            files: min(files, 1 << 36))
        volume.liveBytes = min(liveBytes, volume.bytes)
        if hasAgeSeconds { volume.ageSeconds = ageSeconds }
        if hasReplication {
            volume.replication = ReplicaPlacement(stored: UInt8(clamping: replication))
        }
        if hasDiskType { volume.diskType = DiskTypeName.inner(diskType) }
        volume.isStalled = isStalled
        volume.sourceBase = BaseKind(message: sourceBase)
        return volume
    }
}

extension MasterPb_AdmitVolumesRequest {
    package var decoded: ArrivalRequest {
        ArrivalRequest(
            copier: copier, held: held.prefix(ArrivalRequest.volumeLimit).map(\.decoded),
            wanted: wanted.prefix(ArrivalRequest.volumeLimit).map(\.decoded),
            remainingBytes: remainingBytes)
    }
}

extension MasterPb_AdmitVolumesResponse {
    package init(_ admission: ArrivalReply) {
        self.init()
        count = UInt32(clamping: admission.count)
        delay = admission.delay
        isBlocked = admission.isBlocked
    }
}

extension MasterPb_ForecastRoomResponse {
    package init(_ forecast: RoomForecast) {
        self.init()
        shortage = forecast.shortage
        isCertain = forecast.isCertain
        withSteps = forecast.withSteps.sorted()
    }
}

extension VolumeServerPb_BackdateRequest {
    package init(_ request: Backdating) {
        self.init()
        volumeID = request.volume
        openID = request.openID
        sum = request.digest.sum
        files = request.digest.files
        lastWrite = request.lastWrite
    }

    package var decoded: Backdating {
        Backdating(
            volume: volumeID, openID: openID, digest: ReplicaDigest(sum: sum, files: files),
            lastWrite: lastWrite)
    }
}

extension VolumeServerPb_BackdateResponse {
    package init(_ failure: StepError) {
        self.init()
        errorKind = UInt32(failure.kind.rawValue)
        error = failure.description
    }

    package var failure: StepError? {
        hasErrorKind ? StepError(StepError.Kind(message: errorKind) ?? .failed, error) : nil
    }
}

extension PeerChannels {
    /// Asks a master whether the volumes fit.
    package func forecastRoom(for volumes: [ArrivingVolume], at master: PeerAddress)
        async throws(StepError) -> RoomForecast
    {
        let request = MasterPb_ForecastRoomRequest.with {
            $0.volumes = volumes.prefix(RoomForecast.volumeLimit).map { .init($0) }
        }
        let response = try await ask(master, MasterPb_Arrivals.forecastRoom, request)
        var forecast = RoomForecast()
        forecast.shortage = response.shortage
        forecast.isCertain = response.isCertain
        forecast.withSteps = Set(response.withSteps)
        return forecast
    }

    /// Asks a master which volumes may begin.
    package func admit(_ request: ArrivalRequest, at master: PeerAddress) async throws(StepError)
        -> ArrivalReply
    {
        let message = MasterPb_AdmitVolumesRequest.with {
            $0.copier = request.copier
            $0.held = request.held.map { .init($0) }
            $0.wanted = request.wanted.map { .init($0) }
            $0.remainingBytes = request.remainingBytes
        }
        let response = try await ask(master, MasterPb_Arrivals.admitVolumes, message)
        var admission = ArrivalReply(count: Int(response.count))
        admission.delay = response.delay
        admission.isBlocked = response.isBlocked
        return admission
    }

    private func ask<Request, Response>(
        _ master: PeerAddress, _ method: UnaryMethod<Request, Response>, _ request: Request
    ) async throws(StepError) -> Response {
        do {
            return try await call(master, timeout: .seconds(10), method, request)
        } catch {
            throw StepError(call: error)
        }
    }
}
