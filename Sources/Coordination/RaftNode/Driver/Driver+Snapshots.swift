import Log
import Raft
import RaftLog

/// A snapshot that is being sent to a follower in parts.
struct SnapshotTransfer {
    /// The number of bytes queued on the connection at which sending pauses.
    ///
    /// A longer queue would delay the Raft heartbeats that share the connection.
    static let window = 512 << 10
    /// The time that the follower gets to store the snapshot before it is sent again.
    static let storeTimeout: Milliseconds = 10_000

    let follower: NodeID
    let connection: UInt64
    let term: Term
    /// The follower's match index at the start; the transfer ends when the index changes.
    let match: LogIndex?
    var parts: SnapshotSplitter
    /// When the latest part was queued.
    var sentAt: Milliseconds = 0
}

extension Driver {
    // MARK: Saving

    func snapshot() -> Snapshot? {
        core?.makeSnapshot(index: applied, state: state.encoded, pages: state.pages)
    }

    func compact(to index: LogIndex) {
        guard !isSaving, let snapshot = snapshot() else { return }
        isSaving = true
        storage.saveSnapshot(snapshot, compactTo: index) { [weak self] result in
            self?.post(
                .call { driver in
                    driver.isSaving = false
                    switch result {
                    case .success(let first):
                        if first > 1 { driver.core?.compacted(to: first - 1) }
                        driver.watchSize()
                    case .failure(let error):
                        driver.halt("cannot write the Raft log: \(error)")
                    }
                })
        }
    }

    /// Warns if the Raft log still uses half of LMDB's memory map after compaction.
    private func watchSize() {
        storage.run({ (log) throws(RaftLogError) in try log.sizes() }) { [logger] result in
            guard case .success(let sizes) = result, sizes.isAlarming else { return }
            logger.warning(
                "the Raft log is still large after compaction: make sure the disk has room for twice its size",
                metadata: [
                    "bytes": "\(sizes.usedBytes)", "limit": "\(sizes.mapBytes)",
                    "entries": "\(sizes.entries)",
                ])
        }
    }

    // MARK: Sending

    /// Starts sending a snapshot in parts; returns `false` if the follower is not connected.
    func startSending(_ parts: SnapshotSplitter, of message: Message) -> Bool {
        guard let connection = transport.connection(to: message.to) else { return false }
        transfers.append(
            SnapshotTransfer(
                follower: message.to, connection: connection, term: message.term,
                match: core?.status.progress.first { $0.id == message.to }?.match, parts: parts))
        return true
    }

    /// Sends more parts of each snapshot while its connection has room, and drops transfers that
    /// have ended or timed out.
    func continueTransfers(_ time: Milliseconds) {
        guard !transfers.isEmpty else { return }
        let status = stopped == nil ? core?.status : nil
        transfers = transfers.compactMap { transfer in
            guard let status, status.role == .leader, status.term == transfer.term,
                status.progress.first(where: { $0.id == transfer.follower })?.match
                    == transfer.match
            else { return nil }
            var transfer = transfer
            while let queued = transport.queuedBytes(in: transfer.connection) {
                guard queued < SnapshotTransfer.window else { return transfer }
                guard let part = transfer.parts.next() else {
                    return time < transfer.sentAt + SnapshotTransfer.storeTimeout ? transfer : nil
                }
                transfer.sentAt = time
                transport.write(
                    Frame(kind: .snapshotPart, payload: part.encoded), to: transfer.connection)
            }
            return nil
        }
    }

    // MARK: Installing

    /// Decodes a large snapshot on the storage thread, so that installing it does not delay
    /// heartbeats.
    func decodeAhead(_ snapshot: Snapshot) {
        guard !snapshot.pages.isEmpty else { return }
        storage.run({ _ in try? State(decoding: snapshot.state, pages: snapshot.pages) }) {
            [weak self] result in
            // A failure is reported when the snapshot is installed.
            guard case .success(let state?) = result else { return }
            self?.post(.call { $0.decoded = (snapshot.index, state) })
        }
    }

    func install(_ snapshot: Snapshot) throws {
        if let decoded = decoded.take(), decoded.index == snapshot.index {
            state = decoded.state
        } else {
            state = try State(decoding: snapshot.state, pages: snapshot.pages)
        }
        applied = snapshot.index
        isStateNew = true
        hasCommands = true
        // Fail the pending proposals whose indexes the snapshot covers, because the snapshot does
        // not show whether they were committed.
        while let first = waiting.first, first.index <= snapshot.index {
            _ = waiting.popFirst()
            responses.append { first.respond(.failure(.leadershipLost)) }
        }
        core?.applied(snapshot.index)
    }
}
