/// Makes a command that copies volumes one at a time wait until the receiving leader admits each.
///
/// The leader delays a volume while earlier ones still need room for their rules' steps, such as
/// encoding. While a volume is copied, the pacer holds it, which keeps the leader from starting
/// those steps too early.
package struct ArrivalPacer: Sendable {
    /// The time between two questions to the leader.
    private static let pause = Duration.milliseconds(250)
    /// The number of pauses between two renewals of a hold, and before a wait is reported.
    private static let renewalPauses = 8
    /// The number of pauses for which a blocked step is awaited.
    ///
    /// This is longer than the first back-off of a failed step, so the step gets a second try.
    private static let blockedPauses = 360
    /// The number of questions in a row that may fail, as during an election.
    private static let failureLimit = 60

    private let copier: UInt64
    private let cluster: any ArrivalAccess
    private let sleep: @Sendable (Duration) async throws(StepError) -> Void
    private let notice: @Sendable (String) -> Void
    /// The numbers of answers in a row that said "blocked", and of questions in a row that failed.
    ///
    /// They carry over from volume to volume, so that a lasting obstacle is awaited only once.
    private var blocked = 0
    private var failures = 0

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
    /// If the leader does not answer, the volume begins anyway, and the calls of the copy report
    /// the cause.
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

    /// Runs `body` while holding the volume, so that the leader does not encode, move or tier it.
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
        // An empty request releases the hold. If it fails, the hold ends when its lease does.
        _ = try? await cluster.admit(ArrivalRequest(copier: copier))
        return try result.get()
    }
}
