import Model
package import ReplicaControl
package import WireMessages

/// Converts a directive to and from its gRPC message, in which all actions share one set of fields.
extension Directive {
    /// The numbers of the actions on the wire, which must not change.
    private enum Code: UInt32 {
        case fence = 1
        case activate, standBy, reconcile, prepare, heal, compare, remove, audit, rebase
        case moveToDirectory
    }

    /// Decodes a directive, rejecting unknown values because a guess could overwrite or delete a
    /// replica.
    package init(_ message: VolumeServerPb_Directive) throws(StepError) {
        func known<T>(_ value: T?, _ field: String) throws(StepError) -> T {
            if let value { return value }
            throw StepError(
                .refused,
                "volume \(message.volumeID): the directive has an unknown \(field); "
                    + "run the same release on masters and volume servers")
        }
        let sources = try message.sources.map { source throws(StepError) in
            ReplicaPeer(
                address: try known(PeerAddress(advertised: source.address), "kind of address"),
                openID: source.openID, fence: source.hasFence ? source.fence : nil)
        }
        let action: Action
        switch try known(Code(rawValue: message.action), "action") {
        case .fence where message.storesEpoch: action = .storeEpoch
        case .fence: action = .fence(resetsChanges: message.resetsChanges)
        case .activate:
            let stored = try known(UInt8(exactly: message.replication), "replication")
            action = .activate(
                Activation(
                    mode: try known(VolumeMode(message: message.mode), "mode"),
                    replication: message.hasReplication ? ReplicaPlacement(stored: stored) : nil,
                    peers: message.urls,
                    goal: ProtectionGoal(stored: UInt16(clamping: message.goal)),
                    currentFor: .microseconds(message.currentMicros),
                    recordsEveryChange: message.recordsEveryChange))
        case .standBy:
            action = .standBy(
                Standby(
                    isMember: message.isMember, witnesses: message.urls, reason: message.reason,
                    servesReads: message.servesReads))
        case .reconcile:
            let rule = try known(Reconciliation.Rule(message: message.rule), "rule")
            action = .reconcile(
                Reconciliation(
                    rule, sources: sources, savesDisplaced: message.savesDisplaced,
                    keepsOwnFrom: message.hasKeepsOwnFrom ? message.keepsOwnFrom : nil))
        case .prepare: action = .prepare
        case .heal: action = .heal(from: sources, readsAll: message.readsAll)
        case .compare: action = .compare(with: sources, onlyUnhealed: message.onlyUnhealed)
        case .remove: action = .remove
        case .audit: action = .audit(with: sources)
        case .rebase:
            var rebase = Rebase(to: nil, tableSources: sources, acceptsLoss: message.acceptsLoss)
            rebase.undoCutoff = message.undoCutoff > 0 ? message.undoCutoff : nil
            if !message.base.isEmpty {
                let target: Encoding = try known(Encoding(bytes: message.base), "encoding")
                rebase.target = target
            }
            action = .rebase(rebase)
        case .moveToDirectory: action = .moveToDirectory(DirectoryID(bits: message.directory))
        }
        self.init(
            volume: message.volumeID, openID: message.openID, epoch: message.epoch, action: action)
    }

    package var message: VolumeServerPb_Directive {
        var message = VolumeServerPb_Directive()
        message.volumeID = volume
        message.openID = openID
        message.epoch = epoch
        let code: Code
        var sources: [ReplicaPeer] = []
        switch action {
        case .fence(let resetsChanges):
            code = .fence
            message.resetsChanges = resetsChanges
        // This action is sent as a fence with a flag, and has no code of its own.
        case .storeEpoch:
            code = .fence
            message.storesEpoch = true
        case .activate(let activation):
            code = .activate
            message.urls = activation.peers
            message.mode = UInt32(activation.mode.rawValue)
            message.currentMicros = activation.currentFor.micros
            message.recordsEveryChange = activation.recordsEveryChange
            message.goal = UInt32(activation.goal?.stored ?? 0)
            if let wanted = activation.replication { message.replication = UInt32(wanted.stored) }
        case .standBy(let standby):
            code = .standBy
            message.urls = standby.witnesses
            message.isMember = standby.isMember
            message.reason = standby.reason
            message.servesReads = standby.servesReads
        case .reconcile(let reconciliation):
            code = .reconcile
            sources = reconciliation.sources
            message.rule = UInt32(reconciliation.rule.rawValue)
            message.savesDisplaced = reconciliation.savesDisplaced
            if let offset = reconciliation.keepsOwnFrom { message.keepsOwnFrom = offset }
        case .prepare: code = .prepare
        case .heal(let peers, let readsAll):
            code = .heal
            sources = peers
            message.readsAll = readsAll
        case .compare(let peers, let onlyUnhealed):
            code = .compare
            sources = peers
            message.onlyUnhealed = onlyUnhealed
        case .remove: code = .remove
        case .audit(let peers):
            code = .audit
            sources = peers
        case .rebase(let rebase):
            code = .rebase
            sources = rebase.tableSources
            message.base = rebase.target?.bytes ?? []
            message.acceptsLoss = rebase.acceptsLoss
            message.undoCutoff = rebase.undoCutoff ?? 0
        case .moveToDirectory(let id):
            code = .moveToDirectory
            message.directory = id.bits
        }
        message.action = code.rawValue
        message.sources = sources.map { source in
            .with {
                $0.address = source.address.long
                $0.openID = source.openID
                if let fence = source.fence { $0.fence = fence }
            }
        }
        return message
    }
}

extension VolumeServerPb_DirectiveResult {
    package init(_ result: DirectiveResult, index: Int) {
        self.init()
        self.index = UInt32(clamping: index)
        switch result {
        case .failure(let failure):
            errorKind = UInt32(failure.kind.rawValue)
            error = failure.description
        case .success(let reply):
            status = reply.status.message
            currentMicros = reply.currentFor.micros
            if let digest = reply.digest {
                digestSum = digest.sum
                digestFiles = digest.files
            }
            files = reply.files
            displaced = reply.displaced
            unresolved = reply.unresolved
        }
    }

    package var result: DirectiveResult {
        guard !hasErrorKind, hasStatus else {
            return .failure(StepError(StepError.Kind(message: errorKind) ?? .failed, error))
        }
        var reply = DirectiveReply(status: ReplicaStatus(status))
        if hasDigestSum { reply.digest = ReplicaDigest(sum: digestSum, files: digestFiles) }
        reply.files = files
        reply.displaced = displaced
        reply.unresolved = unresolved
        reply.currentFor = .microseconds(currentMicros)
        return .success(reply)
    }
}
