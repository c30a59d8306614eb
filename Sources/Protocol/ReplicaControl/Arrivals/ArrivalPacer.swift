/// Paces a command that copies one volume after the other by the admissions of the receiving leader.
package struct ArrivalPacer: Sendable {
    private static let pause = Duration.milliseconds(250)
    /// The number of pauses between two renewals of a hold, and before a wait is reported.
    private static let renewalPauses = 8
    /// The number of pauses for which a step may be blocked; it outlasts a failed step's first back-off.
    private static let blockedPauses = 360
    /// The number of questions in a row that may fail, as during an election.
    private static let failureLimit = 60

    private let copier: UInt64
    private let cluster: any ArrivalAccess
    private let sleep: @Sendable (Duration) async throws(StepError) -> Void
    private let notice: @Sendable (String) -> Void
    /// These counts go on from volume to volume, so that a lasting obstacle costs its wait only once.
    private var blocked = 0, failures = 0

    /// Creates a pacer; `copier` is a random number, and `notice` tells the operator about a wait.
    package init(
        _ cluster: any ArrivalAccess, copier: UInt64,
        sleep: @escaping @Sendable (Duration) async throws(StepError) -> Void,
        notice: @escaping @Sendable (String) -> Void
    ) {
        self.copier = copier
        self.cluster = cluster
        self.sleep = sleep
        self.notice = notice
    }

    /// Waits until the volume may begin, and throws if its room depends on a step that cannot run.
    ///
    /// If the leader does not answer, the volume begins anyway, and its own calls will tell the cause.
    package mutating func awaitAdmission(of volume: ArrivingVolume, remainingBytes: UInt64)
        async throws(StepError)
    {
        let request = ArrivalRequest(
            copier: copier, wanted: [volume], remainingBytes: remainingBytes)
        var reported = ""
        for attempt in 1... {
            if let admission = try? await cluster.admit(request) {
                failures = 0
                blocked = admission.isBlocked ? blocked + 1 : 0
                guard admission.count == 0 else { return }
                guard blocked < Self.blockedPauses else {
                    throw StepError(.refused, admission.delay)
                }
                if attempt.isMultiple(of: Self.renewalPauses), !admission.delay.isEmpty,
                    exchange(&reported, with: admission.delay) != admission.delay
                {
                    notice(admission.delay)
                }
            } else {
                failures += 1
                guard failures < Self.failureLimit else { return }
            }
            try await sleep(Self.pause)
        }
    }

    /// Runs `body`, during which the leader starts no step of a rule for the volume.
    package func holding<Value, Failure>(
        _ volume: ArrivingVolume, _ body: () async throws(Failure) -> Value
    ) async throws(Failure) -> Value {
        let result = await withTaskGroup(of: Void.self) { group -> Result<Value, Failure> in
            group.addTask { [self] in
                while (try? await sleep(Self.pause * Self.renewalPauses)) != nil {
                    _ = try? await cluster.admit(ArrivalRequest(copier: copier, held: [volume]))
                }
            }
            defer { group.cancelAll() }
            do throws(Failure) {
                return .success(try await body())
            } catch {
                return .failure(error)
            }
        }
        // If this call fails, the hold ends with its lease.
        _ = try? await cluster.admit(ArrivalRequest(copier: copier))
        return try result.get()
    }
}
