internal import Model
package import ReplicaControl
package import WireMessages

extension MasterPb_MirrorFindings {
    init(_ findings: MirrorFindings) {
        self.init()
        (pendingVolumes, pendingCount) = (findings.pendingVolumes, findings.pendingCount)
        pendingBytes = findings.pendingBytes
        bytesPerSecond = findings.bytesPerSecond
        deletedVolumes = findings.deletedVolumes
        deletedCount = findings.deletedCount
        deletedCollections = findings.deletedCollections
        (disputedVolumes, disputedFiles) = (findings.disputedVolumes, findings.disputedFiles)
        (damagedVolumes, damagedFiles) = (findings.damagedVolumes, findings.damagedFiles)
        (kinds, texts) = (findings.problems.map(\.kind.rawValue), findings.problems.map(\.text))
    }

    var decoded: MirrorFindings {
        func cut(_ ids: [VolumeID]) -> [VolumeID] { Array(ids.prefix(MirrorFindings.volumeLimit)) }
        var findings = MirrorFindings()
        (findings.pendingVolumes, findings.pendingCount) = (cut(pendingVolumes), pendingCount)
        findings.pendingBytes = pendingBytes
        findings.bytesPerSecond = bytesPerSecond
        findings.deletedVolumes = cut(deletedVolumes)
        // A mirror process of release 0.5 sends no count.
        findings.deletedCount = max(deletedCount, UInt64(findings.deletedVolumes.count))
        findings.deletedCollections = deletedCollections.prefix(MirrorFindings.problemLimit).map {
            String(decoding: $0.utf8.prefix(255), as: UTF8.self)
        }
        (findings.disputedVolumes, findings.disputedFiles) = (cut(disputedVolumes), disputedFiles)
        (findings.damagedVolumes, findings.damagedFiles) = (cut(damagedVolumes), damagedFiles)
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
    /// Reads a stored note; one that cannot be read is empty, and the mirror process renews it.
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
        (volumeID, collection) = (entry.volume, entry.collection)
        ttl = UInt32(entry.ttl.count) << 8 | UInt32(entry.ttl.unit.rawValue)
        (condition, members) = (UInt32(entry.condition.rawValue), entry.members.map(\.bits))
    }

    var decoded: CatalogEntry {
        CatalogEntry(
            volume: volumeID, collection: collection,
            ttl: TimeToLive(
                stored: UInt8(truncatingIfNeeded: ttl >> 8), UInt8(truncatingIfNeeded: ttl)),
            condition: .init(message: condition) ?? .unfinished,
            members: members.map(DirectoryID.init(bits:)))
    }
}

extension MasterPb_DescribeSiteRequest {
    package init(after place: ChangeCursor?, reporting report: MirrorReport?) {
        self.init()
        if let place { cursor = .init(place) }
        guard let report else { return }
        (process, pair, fence) = (report.process, report.pair, report.fence)
        if let time = report.syncedAt { (term, syncedAt) = (time.term, time.time.micros) }
        (maxVolumeID, maxFileKey) = (report.partnerIDs.volume, report.partnerIDs.key)
        (findings, lacksOldFiles) = (.init(report.findings), report.lacksOldFiles)
        if let profile = report.partner { partner = .init(profile) }
    }

    package var report: MirrorReport? {
        guard process != 0 else { return nil }
        var report = MirrorReport(process: process)
        (report.pair, report.fence, report.findings) = (pair, fence, findings.decoded)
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
        (site, maxLagSeconds) = (overview.state.words, overview.status.maxLagSeconds)
        findings = .init(overview.status.findings)
        isPlanned = overview.status.isPlanned
        if let own = overview.profile { profile = .init(own) }
        if let other = overview.status.partner { partner = .init(other) }
        profileDigest = overview.profileDigest
        partnerDigest = overview.partnerDigest
        unreadableVolumes = overview.unreadableVolumes
        if let key = overview.keyAtPromotion { keyAtPromotion = key }
        if let age = overview.status.lag { lag = age.micros }
        if let age = overview.baselineAge { baselineAge = age.micros }
        if let age = overview.promotionAge { promotionAge = age.micros }
        (term, now) = (overview.now.term, overview.now.time.micros)
        (maxVolumeID, maxFileKey) = (overview.ids.volume, overview.ids.key)
        (servers, isWarmingUp) = (overview.servers.map(\.long), overview.isWarmingUp)
        unixSeconds = overview.unixSeconds
        (unconvertedShards, blocker) = (overview.hasUnconvertedShards, overview.blocker)
        defaultReplication = UInt32(overview.defaultReplication.stored)
        (process, fence) = (overview.process, overview.fence)
        (cursor, rows) = (.init(overview.rows), overview.rows.entries.map { .init($0) })
    }

    package func decoded() throws(StepError) -> SiteOverview {
        var overview = SiteOverview()
        overview.status.state = try StepError.known(SiteState(words: site), "role")
        (overview.status.maxLagSeconds, overview.status.findings) = (
            maxLagSeconds, findings.decoded
        )
        if hasLag { overview.status.lag = .microseconds(lag) }
        if hasBaselineAge { overview.baselineAge = .microseconds(baselineAge) }
        if hasPromotionAge { overview.promotionAge = .microseconds(promotionAge) }
        overview.now = LeaderTime(term: term, time: .microseconds(now))
        overview.ids = UsedIDs(volume: maxVolumeID, key: maxFileKey)
        overview.servers = servers.compactMap { PeerAddress(advertised: $0) }
        overview.isWarmingUp = isWarmingUp
        overview.status.isPlanned = isPlanned
        overview.profile = profile.decoded
        overview.status.partner = partner.decoded
        overview.profileDigest = profileDigest
        overview.partnerDigest = partnerDigest
        overview.unreadableVolumes = unreadableVolumes
        overview.keyAtPromotion = hasKeyAtPromotion ? keyAtPromotion : nil
        overview.unixSeconds = unixSeconds
        (overview.hasUnconvertedShards, overview.blocker) = (unconvertedShards, blocker)
        overview.defaultReplication = ReplicaPlacement(stored: UInt8(clamping: defaultReplication))
        (overview.process, overview.fence) = (process, fence)
        overview.rows = cursor.page(of: rows.map(\.decoded))
        return overview
    }
}

extension MasterPb_ChangeSiteRequest {
    package init(_ request: SiteRequest) {
        self.init()
        expected = request.expected.words
        (maxVolumeID, maxFileKey) = (request.partnerIDs.volume, request.partnerIDs.key)
        if let profile = request.partner { partner = .init(profile) }
        if let key = request.largestKey { largestKey = key }
        switch request.change {
        case .join(let state, let limit, let isSeeded):
            (kind, site, number, flag) = ("join", state.words, limit, isSeeded)
        case .setMaxLag(let limit): (kind, number) = ("setMaxLag", limit)
        case .yield(let generation, let isPlanned):
            (kind, number, flag) = ("yield", generation, isPlanned)
        case .follow(let isResolved): (kind, flag) = ("follow", isResolved)
        case .promote(let generation, let isPlanned):
            (kind, number, flag) = ("promote", generation, isPlanned)
        case .detach: kind = "detach"
        case .createVolume(let entry): (kind, volume) = ("createVolume", .init(entry))
        case .deleteVolume(let id): (kind, number) = ("deleteVolume", UInt64(id))
        case .forgetVolume(let id):
            kind = "forgetVolume"
            number = UInt64(id)
        }
    }

    package func decoded() throws(StepError) -> SiteRequest {
        let change: SiteRequest.Change? =
            switch kind {
            case "join": SiteState(words: site).map { .join($0, maxLag: number, isSeeded: flag) }
            case "setMaxLag": .setMaxLag(number)
            case "yield": .yield(number, isPlanned: flag)
            case "follow": .follow(isResolved: flag)
            case "promote": .promote(number, isPlanned: flag)
            case "detach": .detach
            case "createVolume": .createVolume(volume.decoded)
            case "deleteVolume": VolumeID(exactly: number).map { .deleteVolume($0) }
            case "forgetVolume": VolumeID(exactly: number).map { .forgetVolume($0) }
            default: nil
            }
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
        (errorKind, error) = (UInt32(failure.kind.rawValue), failure.description)
    }

    package var failure: StepError? {
        hasErrorKind ? StepError(StepError.Kind(message: errorKind) ?? .failed, error) : nil
    }
}
