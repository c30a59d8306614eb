import Allocation
import Model
import ReplicaControl

/// Executes the steps that begin or resume an upload to the object store.
struct UploadRun: Sendable {
    /// An earlier upload, and the member whose data file still begins with its bytes.
    struct EarlierUpload: Sendable {
        let encoding: Encoding
        let source: DirectoryID
    }

    let job: JobRun

    /// Returns the first of the members that can resume the last upload.
    func find(among members: [DirectoryID]) async throws(StepError) -> EarlierUpload? {
        guard let encoding = try job.currentReplicas().row.encodings.lastUpload else { return nil }
        for member in members where try await describe(encoding, on: member) == encoding {
            return EarlierUpload(encoding: encoding, source: member)
        }
        return nil
    }

    func run(from source: DirectoryID, resuming resumed: EarlierUpload?) async throws(StepError)
        -> Encoding
    {
        if let resumed {
            return try await BaseRun(job).write(
                resumed.encoding, from: resumed.source, isResumed: true)
        }
        let new = job.environment.newEncoding(nil)
        guard let described = try await describe(new, on: source) else {
            throw StepError(.failed, "the server has not described the upload of volume \(job.id)")
        }
        return try await BaseRun(job).write(described, from: source)
    }

    /// Returns `nil` if the member has other bytes.
    private func describe(_ encoding: Encoding, on directory: DirectoryID) async throws(StepError)
        -> Encoding?
    {
        let (_, member, openID) = try await BaseRun(job).awaitSource(in: directory)
        return try await ShardRun(job).perform(
            .describeUpload(job.id, encoding, openID), on: member.server
        ).encoding
    }
}
