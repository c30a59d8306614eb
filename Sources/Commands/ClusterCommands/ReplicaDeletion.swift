import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Model
import ReplicaControl

/// `weed volume delete -node`, which never deletes the last replica of an existing volume.
struct ReplicaDeletion: VolumeChange {
    let admin: AdminFlags
    let selection: ClusterVolumes
    let node: PeerAddress
    /// Whether `-yes` forces a deletion that is unsafe.
    let isConfirmed: Bool
    let needsLock = true

    func check() throws { try selection.checkNamedByID() }

    func plan(_ cluster: AdminSession) async throws -> [VolumeID] {
        let ids = try await selection.ids(in: cluster)
        // A job can also delete a replica that its server cannot open, and that no listing has.
        if try await cluster.hasJobs() { return ids }
        return try await cluster.volumes(named: ids).map(\.id)
    }

    func describe(_ id: VolumeID, _ cluster: AdminSession) async throws -> String? {
        let listed = try await cluster.volumes([id]).first
        let removal =
            if let listed, try await !cluster.hasJobs() {
                ReplicaRemoval(listed: listed, on: node)
            } else {
                ReplicaRemoval(of: try await cluster.client.catalogVolume(id), on: node)
            }
        let request: OperatorRequest
        switch removal {
        case .unlisted(let absence):
            guard isConfirmed else { throw CommandFailure(absence) }
            request = .discard(node: node.http)
        case .lastReplica: throw CommandFailure("it is the last replica")
        case .possible(let objection):
            if let objection, !isConfirmed {
                throw CommandFailure("\(objection); pass -yes to delete it anyway")
            }
            request = .remove(node: node.http, isForced: isConfirmed)
        }
        let current = listed?.replicas.map(\.node) ?? []
        let others = current.filter { $0 != node }.map(\.http)
        let line =
            isConfirmed && !current.contains(node)
            ? "would lose any stale or unopened replica on \(node.http)"
            : "would be deleted on \(node.http) and kept on \(others.listed())"
                + (isConfirmed ? "" : ", if every file is verified there")
        return try await cluster.planned(.job(request, id)) { _ in line }
    }

    func perform(_ ids: [VolumeID], _ cluster: AdminSession, _ outcomes: Outcomes) async throws {
        if try await cluster.hasJobs() {
            try await cluster.checkUnlocked()
            return await outcomes.record(each: ids, on: node) { try await submit($0, cluster) }
        }
        try await cluster.exclusively("weed volume delete") {
            for id in ids {
                await outcomes.record(id, on: node) { try await deleteDirectly(id, cluster) }
            }
        }
    }

    /// Has the leader delete the replica, and returns the message to print.
    private func submit(_ id: VolumeID, _ cluster: AdminSession) async throws -> String {
        var objection: String?
        switch ReplicaRemoval(of: try await cluster.client.catalogVolume(id), on: node) {
        case .unlisted(let absence):
            guard isConfirmed else {
                throw CommandFailure(
                    "\(absence); pass -yes to delete a replica that \(node.http) cannot open")
            }
            try await cluster.perform(.discard(node: node.http), id, orElse: absence)
            return "deleted, although it could not be opened"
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

    /// Deletes the replica on its server, because SeaweedFS's masters have no jobs.
    ///
    /// Without `-yes`, the other replicas are verified first.
    private func deleteDirectly(_ id: VolumeID, _ cluster: AdminSession) async throws -> String {
        let set = try await ProbedReplicas(of: id, including: node, cluster)
        let why = set.errors.isEmpty ? "" : " (\(set.errors.joined(separator: "; ")))"
        guard set.replicas.contains(where: { $0.node != node }) else {
            throw CommandFailure(
                "not deleted: it is the last replica\(why); omit -node to delete the volume "
                    + "and its files")
        }
        if !isConfirmed, let objection = try await objection(in: set, cluster) {
            throw CommandFailure("not deleted: \(objection); pass -yes to delete it anyway")
        }
        if let own = set.replicas.first(where: { $0.node == node }) {
            try await cluster.delete(own.listed)
        } else {
            for replica in try await cluster.volumes(named: [id])[0].replicas(on: node) {
                try await cluster.delete(replica)
            }
        }
        return "deleted"
    }

    /// Returns why deleting the replica is unsafe, or `nil` if it is safe.
    private func objection(in set: ProbedReplicas, _ cluster: AdminSession) async throws -> String?
    {
        guard let own = set.replicas.first(where: { $0.node == node }) else {
            return "the replica cannot be read (\(set.errors.joined(separator: "; ")))"
        }
        if let absence = set.absence { return absence }
        let others = set.current.filter { $0.node != node }
        guard !others.isEmpty else { return "all other replicas are stale" }
        var audit = await set.audit(others + [own], cluster)
        let objections = await audit.objections(toKeeping: others.map(\.node), deleting: [node])
        if objections.isEmpty { try await set.checkUnchanged(cluster) }
        return objections.first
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
