package import Model
package import ReplicaControl
package import WireMessages

// Converts the state of replicas, and requests to change them, to and from their gRPC messages.

extension ReplicaStatus {
    /// Decodes a status, reading a `ReplicaPhase` that this release does not know as `inactive`.
    package init(_ message: VolumeServerPb_ReplicaStatus) {
        self.init(openID: message.openID)
        epoch = message.epoch
        phase = ReplicaPhase(message: message.phase) ?? .inactive
        isWitness = message.isWitness
        hasUnreplicatedChanges = message.unreplicatedChanges
        hasFingerprints = message.fingerprints
        isIncomplete = message.isIncomplete
        damagedFiles = message.damagedFiles
        hints = message.hints
        if message.hasConfigured {
            configured = ReplicaPlacement(stored: UInt8(clamping: message.configured))
        }
        standby = message.standby
        hasUsedEpochs = message.hasUsedEpochs_p
        peers = PeerSummary(bits: message.peerSummary)
        history = ReplicaHistory(firstWrite: message.firstWrite, formerSize: message.formerSize)
        history.deletes = DeleteLog(numbers: message.deletes, finalThrough: message.finalThrough)
        goal = ProtectionGoal(stored: UInt16(clamping: message.goal))
        if !message.base.isEmpty {
            base = Encoding(bytes: message.base)
            localSize = message.localSize
            objectFault = TierFault(code: message.objectFault, message.objectError)
        }
        scrubbedAt = message.scrubbedAt
        isScrubOverdue = message.scrubOverdue
        wasActive = message.wasActive
        storedEpoch = message.storedEpoch
        movedFrom = message.movedFrom
    }

    package var message: VolumeServerPb_ReplicaStatus {
        .with {
            $0.openID = openID
            $0.epoch = epoch
            $0.phase = UInt32(phase.rawValue)
            $0.isWitness = isWitness
            $0.unreplicatedChanges = hasUnreplicatedChanges
            $0.fingerprints = hasFingerprints
            $0.isIncomplete = isIncomplete
            $0.damagedFiles = damagedFiles
            $0.hints = hints
            if let configured { $0.configured = UInt32(configured.stored) }
            $0.standby = standby
            $0.goal = UInt32(goal?.stored ?? 0)
            $0.scrubbedAt = scrubbedAt
            $0.scrubOverdue = isScrubOverdue
            $0.keepsReplicaFile = true
            $0.wasActive = wasActive
            $0.hasUsedEpochs_p = hasUsedEpochs
            $0.peerSummary = peers.bits
            $0.storedEpoch = storedEpoch
            $0.movedFrom = movedFrom
            $0.firstWrite = history.firstWrite
            $0.formerSize = history.formerSize
            $0.deletes = history.deletes.numbers
            $0.finalThrough = history.deletes.finalThrough
            if let base {
                $0.base = base.bytes
                $0.localSize = localSize
            }
            if let objectFault {
                $0.objectFault = objectFault.code
                $0.objectError = objectFault.description
            }
        }
    }
}

extension MasterPb_Heartbeat {
    /// The sender's protocol level; it is meaningless if the sender ``isTooOld``.
    ///
    /// A later release can do all that this one can, so an unknown level counts as the current one.
    package var level: ProtocolLevel {
        get { takesDirectives ? ProtocolLevel(message: protocolLevel) ?? .current : .basic }
        set {
            takesDirectives = newValue > .basic
            protocolLevel = UInt32(newValue.rawValue)
        }
    }

    /// Whether the sender runs weed, at a level that this release no longer works with.
    package var isTooOld: Bool {
        takesDirectives && protocolLevel < ProtocolLevel.oldestAccepted.rawValue
    }

    /// The replica statuses from the heartbeat's full volume list and its list of changed volumes.
    package var replicaStatuses: [VolumeID: ReplicaStatus] {
        var statuses: [VolumeID: ReplicaStatus] = [:]
        for list in [volumes, changedVolumes] {
            for index in list.indices where list[index].hasReplicaStatus {
                statuses[list[index].id] = ReplicaStatus(list[index].replicaStatus)
            }
        }
        return statuses
    }

    /// The reason why the server is not serving each absent volume; unknown reasons become
    /// `failed`.
    package var volumeAbsences: [VolumeID: Absence] {
        absences.mapValues { Absence(message: $0) ?? .failed }
    }
}

extension ReplicaChange {
    /// Decodes a request; fails if its kind is unknown.
    package init?(_ message: MasterPb_ReplicaChangeRequest) {
        guard let kind = Kind(rawValue: message.kind) else { return nil }
        self.init(
            kind, volume: message.volumeID, url: message.url, directoryID: message.directoryID,
            onlyEmpty: message.onlyEmpty)
    }

    package var message: MasterPb_ReplicaChangeRequest {
        .with {
            $0.kind = kind.rawValue
            $0.volumeID = volume
            $0.url = url
            $0.directoryID = directoryID
            $0.onlyEmpty = onlyEmpty
        }
    }
}

extension RawRepresentable<UInt8> {
    /// Decodes an enum from a protobuf field; fails if the value is unknown.
    package init?(message: UInt32) {
        guard let value = UInt8(exactly: message) else { return nil }
        self.init(rawValue: value)
    }
}
