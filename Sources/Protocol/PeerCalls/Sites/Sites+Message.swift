import Model
package import ReplicaControl
package import WireMessages

extension MasterPb_MirrorFindings {
    init(_ findings: MirrorFindings) {
        self.init()
        pendingVolumes = findings.pendingVolumes
        pendingCount = findings.pendingCount
        pendingBytes = findings.pendingBytes
        bytesPerSecond = findings.bytesPerSecond
        deletedVolumes = findings.deletedVolumes
        deletedCount = findings.deletedCount
        deletedCollections = findings.deletedCollections
        disputedVolumes = findings.disputedVolumes
        disputedFiles = findings.disputedFiles
        damagedVolumes = findings.damagedVolumes
        damagedFiles = findings.damagedFiles
        kinds = findings.problems.map(\.kind.rawValue)
        texts = findings.problems.map(\.text)
    }

    var decoded: MirrorFindings {
        func cut(_ ids: [VolumeID]) -> [VolumeID] { Array(ids.prefix(MirrorFindings.volumeLimit)) }
        var findings = MirrorFindings()
        findings.pendingVolumes = cut(pendingVolumes)
        findings.pendingCount = pendingCount
        findings.pendingBytes = pendingBytes
        findings.bytesPerSecond = bytesPerSecond
        findings.deletedVolumes = cut(deletedVolumes)
        findings.deletedCount = deletedCount
        findings.deletedCollections = deletedCollections.prefix(MirrorFindings.problemLimit).map {
            String(decoding: $0.utf8.prefix(255), as: UTF8.self)
        }
        findings.disputedVolumes = cut(disputedVolumes)
        findings.disputedFiles = disputedFiles
        findings.damagedVolumes = cut(damagedVolumes)
        findings.damagedFiles = damagedFiles
        findings.problems = zip(kinds, texts).prefix(MirrorFindings.problemLimit).map {
            MirrorFindings.Problem(.init(rawValue: $0) ?? .unavailable, String($1.prefix(2000)))
        }
        return findings
    }
}

extension MasterPb_SiteProfile {
    init(_ profile: SiteProfile) {
        self.init()
        masters = profile.masters.map(\.description)
        rules = profile.rules
    }

    /// The profile, or `nil` if the message is empty.
    var decoded: SiteProfile? {
        let addresses = masters.filter { $0.utf8.count < 300 }.compactMap { PeerAddress($0) }
        return addresses.isEmpty ? nil : SiteProfile(masters: addresses, rules: rules)
    }
}

extension SiteNote {
    /// Reads a stored note.
    ///
    /// A note that cannot be decoded counts as empty, and the mirror process writes it again.
    package init(stored bytes: [UInt8]) {
        self.init()
        guard let message = try? MasterPb_SiteNote(serializedBytes: bytes) else { return }
        pair = message.pair
        partner = message.partner.decoded
        generation = message.generation
        findings = message.findings.decoded
        largestKey = message.hasLargestKey ? message.largestKey : nil
    }

    package var stored: [UInt8] {
        var message = MasterPb_SiteNote()
        message.pair = pair
        if let partner { message.partner = .init(partner) }
        message.generation = generation
        message.findings = .init(findings)
        if let largestKey { message.largestKey = largestKey }
        return message.serializedBytes()
    }
}

extension MasterPb_CatalogEntry {
    init(_ entry: CatalogEntry) {
        self.init()
        volumeID = entry.volume
        collection = entry.collection
        ttl = entry.ttl.number
        condition = UInt32(entry.condition.rawValue)
        members = entry.members.map(\.bits)
        base = entry.base?.message ?? 0
    }

    var decoded: CatalogEntry {
        var entry = CatalogEntry(
            volume: volumeID, collection: collection,
            ttl: TimeToLive(number: ttl),
            condition: .init(message: condition) ?? .unfinished,
            members: members.map(DirectoryID.init(bits:)))
        entry.base = BaseKind(message: base)
        return entry
    }
}

extension MasterPb_DescribeSiteRequest {
    package init(after place: ChangeCursor?, reporting report: MirrorReport?) {
        self.init()
        if let place { cursor = .init(place) }
        guard let report else { return }
        process = report.process
        pair = report.pair
        fence = report.fence
        if let time = report.syncedAt {
            term = time.term
            syncedAt = time.time.micros
        }
        maxVolumeID = report.partnerIDs.volume
        maxFileKey = report.partnerIDs.key
        findings = .init(report.findings)
        lacksOldFiles = report.lacksOldFiles
        if let profile = report.partner { partner = .init(profile) }
    }

    package var report: MirrorReport? {
        guard process != 0 else { return nil }
        var report = MirrorReport(process: process)
        report.pair = pair
        report.fence = fence
        report.findings = findings.decoded
        if hasSyncedAt { report.syncedAt = LeaderTime(term: term, time: .microseconds(syncedAt)) }
        report.partnerIDs = UsedIDs(volume: maxVolumeID, key: maxFileKey)
        report.lacksOldFiles = lacksOldFiles
        report.partner = partner.decoded
        return report
    }
}

extension MasterPb_DescribeSiteResponse {
    package init(_ overview: SiteOverview) {
        self.init()
        site = overview.state.words
        maxLagSeconds = overview.status.maxLagSeconds
        findings = .init(overview.status.findings)
        isPlanned = overview.status.isPlanned
        isUnconfirmed = overview.status.isUnconfirmed
        if let own = overview.profile { profile = .init(own) }
        if let other = overview.status.partner { partner = .init(other) }
        profileDigest = overview.profileDigest
        partnerDigest = overview.partnerDigest
        unreadableVolumes = overview.unreadableVolumes
        if let key = overview.keyAtPromotion { keyAtPromotion = key }
        if let age = overview.status.lag { lag = age.micros }
        if let age = overview.baselineAge { baselineAge = age.micros }
        if let age = overview.promotionAge { promotionAge = age.micros }
        term = overview.now.term
        now = overview.now.time.micros
        maxVolumeID = overview.ids.volume
        maxFileKey = overview.ids.key
        servers = overview.servers.map(\.long)
        isWarmingUp = overview.isWarmingUp
        unixSeconds = overview.unixSeconds
        unconvertedShards = overview.hasUnconvertedShards
        blocker = overview.blocker
        defaultReplication = UInt32(overview.defaultReplication.stored)
        process = overview.process
        fence = overview.fence
        cursor = .init(overview.rows)
        rows = overview.rows.entries.map { .init($0) }
    }

    package func decoded() throws(StepError) -> SiteOverview {
        var overview = SiteOverview()
        overview.status.state = try StepError.known(SiteState(words: site), "role")
        overview.status.maxLagSeconds = maxLagSeconds
        overview.status.findings = findings.decoded
        if hasLag { overview.status.lag = .microseconds(lag) }
        if hasBaselineAge { overview.baselineAge = .microseconds(baselineAge) }
        if hasPromotionAge { overview.promotionAge = .microseconds(promotionAge) }
        overview.now = LeaderTime(term: term, time: .microseconds(now))
        overview.ids = UsedIDs(volume: maxVolumeID, key: maxFileKey)
        overview.servers = servers.compactMap { PeerAddress(advertised: $0) }
        overview.isWarmingUp = isWarmingUp
        overview.status.isPlanned = isPlanned
        overview.status.isUnconfirmed = isUnconfirmed
        overview.profile = profile.decoded
        overview.status.partner = partner.decoded
        overview.profileDigest = profileDigest
        overview.partnerDigest = partnerDigest
        overview.unreadableVolumes = unreadableVolumes
        overview.keyAtPromotion = hasKeyAtPromotion ? keyAtPromotion : nil
        overview.unixSeconds = unixSeconds
        overview.hasUnconvertedShards = unconvertedShards
        overview.blocker = blocker
        overview.defaultReplication = ReplicaPlacement(stored: UInt8(clamping: defaultReplication))
        overview.process = process
        overview.fence = fence
        overview.rows = cursor.page(of: rows.map(\.decoded))
        return overview
    }
}

extension MasterPb_ChangeSiteRequest {
    /// The values of the field `kind`, which decides what `number` and `flag` mean.
    private enum Kind: String {
        case join, setMaxLag, yield, follow, promote, detach
        case createVolume, deleteVolume, forgetVolume
    }

    package init(_ request: SiteRequest) {
        self.init()
        expected = request.expected.words
        maxVolumeID = request.partnerIDs.volume
        maxFileKey = request.partnerIDs.key
        if let profile = request.partner { partner = .init(profile) }
        if let key = request.largestKey { largestKey = key }
        setChange(request.change)
    }

    private mutating func setChange(_ change: SiteRequest.Change) {
        switch change {
        case .join(let state, let limit, let isSeeded):
            set(.join, number: limit, flag: isSeeded)
            site = state.words
        case .setMaxLag(let limit): set(.setMaxLag, number: limit)
        case .yield(let generation, let isPlanned): set(.yield, number: generation, flag: isPlanned)
        case .follow(let isResolved): set(.follow, flag: isResolved)
        case .promote(let generation, let isPlanned):
            set(.promote, number: generation, flag: isPlanned)
        case .detach: set(.detach)
        case .createVolume(let entry):
            set(.createVolume)
            volume = .init(entry)
        case .deleteVolume(let id): set(.deleteVolume, number: UInt64(id))
        case .forgetVolume(let id): set(.forgetVolume, number: UInt64(id))
        }
    }

    private mutating func set(_ kind: Kind, number: UInt64 = 0, flag: Bool = false) {
        self.kind = kind.rawValue
        self.number = number
        self.flag = flag
    }

    /// The change, or `nil` if this release does not know it, or if its values are invalid.
    private var change: SiteRequest.Change? {
        switch Kind(rawValue: kind) {
        case .join: SiteState(words: site).map { .join($0, maxLag: number, isSeeded: flag) }
        case .setMaxLag: .setMaxLag(number)
        case .yield: .yield(number, isPlanned: flag)
        case .follow: .follow(isResolved: flag)
        case .promote: .promote(number, isPlanned: flag)
        case .detach: .detach
        case .createVolume: .createVolume(volume.decoded)
        case .deleteVolume: VolumeID(exactly: number).map { .deleteVolume($0) }
        case .forgetVolume: VolumeID(exactly: number).map { .forgetVolume($0) }
        case nil: nil
        }
    }

    package func decoded() throws(StepError) -> SiteRequest {
        var request = SiteRequest(
            try StepError.known(change, "change"),
            expecting: try StepError.known(SiteState(words: expected), "role"),
            partnerIDs: UsedIDs(volume: maxVolumeID, key: maxFileKey))
        request.partner = partner.decoded
        request.largestKey = hasLargestKey ? largestKey : nil
        return request
    }
}

extension MasterPb_ChangeSiteResponse {
    package init(_ failure: StepError) {
        self.init()
        errorKind = UInt32(failure.kind.rawValue)
        error = failure.description
    }

    package var failure: StepError? {
        hasErrorKind ? StepError(StepError.Kind(message: errorKind) ?? .failed, error) : nil
    }
}
