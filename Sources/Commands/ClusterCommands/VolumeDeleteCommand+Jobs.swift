import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Model
import ReplicaControl

/// Implements `weed volume delete` by submitting jobs to the leader, for masters that support jobs.
extension VolumeAdmin.Delete {
    /// Deletes a volume; replicas on disconnected servers are deleted when those reconnect.
    static func submitDeletion(
        of id: VolumeID, _ cluster: AdminSession, _ outcomes: Outcomes
    ) async {
        do throws(CommandFailure) {
            // A volume in SeaweedFS's shards has no row, so a missing row does not prove its deletion.
            let row = try await cluster.client.catalogVolume(id)
            let open = row?.replicas.filter(\.isOpen) ?? []
            let job: ListedJob?
            do throws(JobFailure) {
                job = try await cluster.perform(.delete, id) { $0?.isDeleted ?? (row != nil) }
            } catch {
                throw CommandFailure("not deleted everywhere: \(error.text)")
            }
            for replica in open { outcomes.done(id, on: replica.address, "deleted") }
            if open.isEmpty || job?.remark != nil { outcomes.done(id, job?.remark ?? "deleted") }
        } catch {
            outcomes.failed(id, error)
        }
    }

    /// Deletes the replica on `node`, and returns the message to print.
    ///
    /// If the deletion is refused as unsafe, `isConfirmed` (`-yes`) forces it. The last replica of
    /// an existing volume is never deleted.
    static func submitRemoval(
        of id: VolumeID, on node: PeerAddress, _ isConfirmed: Bool, _ cluster: AdminSession
    ) async throws(CommandFailure) -> String {
        var objection: String?
        switch ReplicaRemoval(of: try await cluster.client.catalogVolume(id), on: node) {
        case .unlisted(let absence):
            return try await submitDiscard(of: id, absence, on: node, isConfirmed, cluster)
        case .lastReplica:
            throw CommandFailure(
                "not deleted: it is the last replica; omit -node to delete the volume and its files"
            )
        case .possible(let found): objection = found
        }
        do throws(JobFailure) {
            if let objection { throw JobFailure(objection, isRefusal: true) }
            try await cluster.remove(id, on: node, isForced: false)
            return "deleted"
        } catch {
            guard error.isRefusal else { throw CommandFailure("not deleted: \(error.text)") }
            guard isConfirmed else {
                throw CommandFailure("not deleted: \(error.text); pass -yes to delete it anyway")
            }
            objection = error.text
        }
        do throws(JobFailure) {
            try await cluster.remove(id, on: node, isForced: true)
        } catch {
            throw CommandFailure("not deleted: \(error.text)")
        }
        return "deleted, although \(objection ?? "")"
    }

    /// Deletes a replica that the server `node` cannot open, and that is therefore absent from the
    /// leader's listing.
    ///
    /// Throws unless `isConfirmed` (`-yes`) is set.
    private static func submitDiscard(
        of id: VolumeID, _ absence: String, on node: PeerAddress, _ isConfirmed: Bool,
        _ cluster: AdminSession
    ) async throws(CommandFailure) -> String {
        guard isConfirmed else {
            throw CommandFailure(
                "\(absence); pass -yes to delete a replica that \(node.http) cannot open")
        }
        do throws(JobFailure) {
            try await cluster.perform(.discard(node: node.http), id)
        } catch {
            throw CommandFailure("\(absence); \(error.text)")
        }
        return "deleted, although it could not be opened"
    }
}

extension AdminSession {
    /// Asks the leader to delete the replica on `node`; with `isForced`, even if the leader
    /// considers that unsafe.
    func remove(_ id: VolumeID, on node: PeerAddress, isForced: Bool) async throws(JobFailure) {
        try await perform(.remove(node: node.http, isForced: isForced), id) {
            $0?.replica(on: node)?.isOpen != true
        }
    }
}
