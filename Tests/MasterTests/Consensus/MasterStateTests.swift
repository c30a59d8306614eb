import Allocation
import Model
import Platform
import Raft
import RaftLog
import Testing

@testable import Master

@Suite struct MasterStateTests {
    private func request(_ low: UInt64) -> RequestID { RequestID(high: 1, low: low) }

    @Test("Each adoption of a cluster begins above what the one before it can have given out")
    func adoptions() throws {
        var last = MasterState()
        var identity = ClusterIdentity(cluster: ClusterID(high: 1, low: 2))
        var epochs: [UInt64] = []
        for _ in 0..<4 {
            identity = try #require(identity.next(mark: 7))
            epochs.append(identity.recoveryNumber)
        }
        for recoveryNumber in epochs + [1 << 63] {
            var state = MasterState()
            for command in RescueMargins.adoption(recoveryNumber: recoveryNumber) {
                let result = state.apply(try MasterCommand(decoding: command))
                if case .refused(let reason) = result { Issue.record("\(reason)") }
            }
            #expect(state.maxVolumeID >= last.maxVolumeID + 1 << 20)
            #expect(state.keyCeiling >= last.keyCeiling + 1 << 40)
            last = state
        }
    }

    @Test func adoptionsWithTheSameCountBeginAtDifferentKeys() throws {
        let ceilings = try (0..<3).map { _ in
            var state = MasterState()
            for command in RescueMargins.adoption(recoveryNumber: 1 << 32) {
                _ = state.apply(try MasterCommand(decoding: command))
            }
            return state.keyCeiling
        }
        #expect(Set(ceilings).count == 3)
    }

    @Test func thePredecessorIsSetOnce() {
        var state = MasterState()
        #expect(state.apply(.succeed("")) == .refused(.predecessor("")))
        #expect(state.apply(.succeed("a")) == .predecessor("a"))
        #expect(state.apply(.succeed("b")) == .predecessor("a"))
        #expect(state.predecessor == "a")
    }

    @Test func volumeIDsAreComputedAtApply() {
        var state = MasterState()
        #expect(state.apply(.allocateVolumeIDs(count: 3, request: request(1))) == .volumeIDs(1..<4))
        #expect(state.apply(.allocateVolumeIDs(count: 2, request: request(2))) == .volumeIDs(4..<6))
        #expect(state.maxVolumeID == 5)
    }

    @Test func repeatedAllocationGivesTheSameIDs() {
        var state = MasterState()
        _ = state.apply(.allocateVolumeIDs(count: 3, request: request(1)))
        _ = state.apply(.allocateVolumeIDs(count: 1, request: request(2)))
        let before = state
        #expect(state.apply(.allocateVolumeIDs(count: 3, request: request(1))) == .volumeIDs(1..<4))
        #expect(state == before)
    }

    @Test func allocationsAreForgottenAfterMany() {
        var state = MasterState()
        for low in 0...UInt64(MasterState.rememberedAllocations) {
            _ = state.apply(.allocateVolumeIDs(count: 1, request: request(low)))
        }
        #expect(state.allocations.count == MasterState.rememberedAllocations)
        #expect(state.apply(.allocateVolumeIDs(count: 1, request: request(1))) == .volumeIDs(2..<3))
        #expect(
            state.apply(.allocateVolumeIDs(count: 1, request: request(0))) == .volumeIDs(258..<259))
    }

    @Test func reportedVolumeIDsRaiseWithinABound() {
        var state = MasterState()
        #expect(state.apply(.raiseMaxVolumeID(9)) == .maxVolumeID(9))
        #expect(state.apply(.raiseMaxVolumeID(4)) == .maxVolumeID(9))
        let far = 9 + MasterState.volumeIDJump + 1
        #expect(
            state.apply(.raiseMaxVolumeID(far)) == .refused(.volumeIDJump(reported: far, max: 9)))
        #expect(state.apply(.raiseMaxVolumeID(far - 1)) == .maxVolumeID(far - 1))
    }

    @Test func volumeIDsNeverWrap() {
        var state = MasterState()
        while state.maxVolumeID < .max - MasterState.volumeIDJump {
            _ = state.apply(.raiseMaxVolumeID(state.maxVolumeID + MasterState.volumeIDJump))
        }
        let max = state.maxVolumeID
        let step = MasterCommand.allocateVolumeIDs(count: .max, request: request(1))
        #expect(state.apply(step) == .refused(.volumeIDsExhausted(max: max, count: .max)))
        _ = state.apply(.raiseMaxVolumeID(.max - 1))
        #expect(state.maxVolumeID == VolumeID.max - 1)
        #expect(
            state.apply(.allocateVolumeIDs(count: 1, request: request(2)))
                == .refused(.volumeIDsExhausted(max: .max - 1, count: 1)))
    }

    @Test func keyZeroIsNeverReserved() {
        var state = MasterState()
        #expect(state.apply(.reserveKeys(count: 10)) == .keys(1..<11))
        #expect(state.apply(.reserveKeys(count: 5)) == .keys(11..<16))
    }

    @Test func reportedKeysRaiseTheCeilingWithinABound() {
        var state = MasterState()
        #expect(state.apply(.raiseKeyCeiling(100)) == .keyCeiling(101))
        #expect(state.apply(.raiseKeyCeiling(50)) == .keyCeiling(101))
        #expect(state.apply(.raiseKeyCeiling(.max)) == .refused(.keyJump(reported: .max)))
        #expect(state.apply(.reserveKeys(count: 1)) == .keys(101..<102))
        let last = MasterState.reportedKeyLimit - 1
        #expect(state.apply(.raiseKeyCeiling(last)) == .keyCeiling(last + 1))
        #expect(state.apply(.reserveKeys(count: 2)) == .keys(last + 1..<last + 3))
    }

    @Test func keysNeverWrap() throws {
        var state = try #require(
            MasterState(predecessor: nil, maxVolumeID: 0, keyCeiling: .max - 2, allocations: []))
        #expect(
            state.apply(.reserveKeys(count: 3))
                == .refused(.keysExhausted(ceiling: .max - 2, count: 3)))
        #expect(state.apply(.reserveKeys(count: 2)) == .keys(.max - 2 ..< .max))
    }

    /// Random commands, mostly sensible.
    static func randomCommand(_ random: inout SeededGenerator) -> MasterCommand {
        switch Int.random(in: 0..<9, using: &random) {
        case 0: .succeed("t\(UInt8.random(in: 0...9, using: &random))")
        case 1:
            .allocateVolumeIDs(
                count: .random(in: 0...20, using: &random),
                request: RequestID(high: 0, low: .random(in: 0...400, using: &random)))
        case 2: .raiseMaxVolumeID(.random(in: 0...(1 << 21), using: &random))
        case 3: .reserveKeys(count: .random(in: 0...(1 << 33), using: &random))
        case 4: .raiseKeyCeiling(.random(in: 0...(1 << 40), using: &random))
        case 5, 6:
            .setLegacyMembers(
                .random(in: 1...9, using: &random),
                (0..<Int.random(in: 0...3, using: &random)).map { _ in
                    DirectoryID(bits: .random(in: 0...9, using: &random))
                })
        case 7: .expectCopy(.random(in: 1...9, using: &random), [DirectoryID(bits: 3)])
        default: .raiseKeyCeiling(random.next())
        }
    }

    @Test func sameCommandsGiveTheSameStateAndIDsAreDisjoint() throws {
        var system = SystemRandomNumberGenerator()
        let seed = system.next()
        var random = SeededGenerator(seed: seed)
        var one = MasterState()
        var other = MasterState()
        var keysSoFar: NeedleKey = 1
        var given: [RequestID: Range<VolumeID>] = [:]
        var idsSoFar: VolumeID = 0
        for step in 0..<5000 {
            let command = MasterStateTests.randomCommand(&random)
            let result = one.apply(command)
            // The other master reads the log as bytes, and restarts from a snapshot now and then.
            let copy = try MasterCommand(decoding: command.encoded)
            #expect(copy == command, "seed \(seed), step \(step)")
            #expect(other.apply(copy) == result, "seed \(seed), step \(step)")
            if step % 37 == 0 { other = try MasterState(decoding: other.encoded) }
            #expect(one == other, "seed \(seed), step \(step)")
            switch (command, result) {
            case (_, .keys(let keys)):
                #expect(keys.lowerBound >= keysSoFar, "seed \(seed), step \(step)")
                keysSoFar = keys.upperBound
            case (.allocateVolumeIDs(_, let request), .volumeIDs(let ids)):
                if one.allocations.last?.request == request, given[request] != ids {
                    #expect(ids.lowerBound > idsSoFar, "seed \(seed), step \(step)")
                }
                given[request] = ids
            default: break
            }
            idsSoFar = max(idsSoFar, one.maxVolumeID)
        }
    }
}

@Suite struct MasterCodingTests {
    @Test func everyCommandSurvives() throws {
        let commands: [MasterCommand] = [
            .succeed("6f3c666f-1111-4222-8333-444455556666"), .succeed("é"),
            .allocateVolumeIDs(count: 7, request: RequestID(high: .max, low: 0)),
            .raiseMaxVolumeID(.max), .reserveKeys(count: .max), .raiseKeyCeiling(0),
            .setLegacyMembers(3, [DirectoryID("one"), DirectoryID("two")]),
            .setDrains([]), .setDrains([DirectoryID(bits: 1), DirectoryID(bits: .max)]),
            .setNote(.site, []), .setNote(.gateways, [0, 1, 2, 3, 4, 255, 0]),
            .raiseFormat(.numbered),
            .clearUnverifiable, .expectCopy(4, [DirectoryID("three")]),
        ]
        for command in commands {
            #expect(try MasterCommand(decoding: command.encoded) == command)
            #expect(try MasterCommand(decoding: MasterState().encode(command)) == command)
        }
    }

    @Test func layoutOfTheBytesIsFixed() throws {
        var state = MasterState()
        _ = state.apply(.succeed("ab"))
        _ = state.apply(.allocateVolumeIDs(count: 2, request: RequestID(high: 1, low: 2)))
        _ = state.apply(.reserveKeys(count: 4))
        #expect(
            state.encoded == [
                1, 0, 2, 0x61, 0x62, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 5, 0, 1,
                0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 1, 0, 0, 0, 2,
            ])
        #expect(
            MasterCommand.reserveKeys(count: 258).encoded == [1, 4, 0, 0, 0, 0, 0, 0, 1, 2])
        var holders = MasterState()
        _ = holders.apply(.setLegacyMembers(7, [DirectoryID(bits: 258), DirectoryID(bits: 1)]))
        #expect(
            holders.encoded == [
                2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0,
                0, 0, 0, 1, 0, 0, 0, 7, 0, 0, 0, 2,
                0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 1, 2,
                0, 0, 0, 0,
            ])
        // FNV-1a, published test vector
        #expect(DirectoryID("foobar").bits == 0x8594_4171_f739_67e8)
    }

    @Test func holdersAreKnownWhereTheyWereSet() {
        let one = DirectoryID("1")
        let two = DirectoryID("2")
        let three = DirectoryID("3")
        var state = MasterState()
        #expect(state.legacyMembership.include(three, of: 5))
        #expect(state.apply(.setLegacyMembers(5, [one, two, one])) == .applied)
        #expect(state.legacyMembership.include(two, of: 5))
        #expect(!state.legacyMembership.include(three, of: 5))
        #expect(state.legacyMembership.include(three, of: 6))
        _ = state.apply(.setLegacyMembers(6, [one]))
        _ = state.apply(.setLegacyMembers(5, []))
        #expect(state.legacyMembership.include(three, of: 5))
        // One that is being made does not count before it is said to.
        _ = state.apply(.expectCopy(5, [two]))
        #expect(
            !state.legacyMembership.include(two, of: 5)
                && state.legacyMembership.include(three, of: 5))
        _ = state.apply(.setLegacyMembers(5, [one, two]))
        #expect(
            state.legacyMembership.include(two, of: 5) && state.legacyMembership.expected.isEmpty)
        _ = state.apply(.clearUnverifiable)
        #expect(state.legacyMembership == LegacyMembership())
        // The oldest volumes make room.
        let many = (0..<UInt64(LegacyMembership.limit / 2)).map { DirectoryID(bits: $0) }
        for id: VolumeID in 1...3 { _ = state.apply(.setLegacyMembers(id, many)) }
        #expect(state.legacyMembership.members.keys.sorted() == [2, 3])
    }

    @Test func damageIsAnError() {
        #expect(throws: MasterCodingError.version(found: 10, expected: 9)) {
            try MasterState(decoding: [10])
        }
        #expect(throws: MasterCodingError.truncated(at: 0, wanted: 1, length: 0)) {
            try MasterCommand(decoding: [])
        }
        #expect(throws: MasterCodingError.unknownCommand(77)) {
            try MasterCommand(decoding: [1, 77])
        }
        #expect(throws: MasterCodingError.trailing(at: 6, length: 7)) {
            try MasterCommand(decoding: MasterCommand.raiseMaxVolumeID(1).encoded + [0])
        }
        var bytes = MasterState().encoded
        bytes[14] = 0
        #expect(throws: MasterCodingError.contradictory) { try MasterState(decoding: bytes) }
    }

    @Test(arguments: StateFormat.allCases) func randomBytesNeverCrash(_ format: StateFormat) throws
    {
        var system = SystemRandomNumberGenerator()
        let seed = system.next()
        var random = SeededGenerator(seed: seed)
        var state = MasterState()
        for _ in 0..<300 { _ = state.apply(MasterStateTests.randomCommand(&random)) }
        _ = state.apply(.raiseFormat(format))
        let whole = state.encoded
        var accepted = 0
        for _ in 0..<5000 {
            var bytes = whole
            for _ in 0..<Int.random(in: 1...3, using: &random) {
                bytes[Int.random(in: bytes.indices, using: &random)] = UInt8(
                    truncatingIfNeeded: random.next())
            }
            if Bool.random(using: &random) {
                bytes.removeLast(Int.random(in: 0..<bytes.count, using: &random))
            }
            // Whatever is accepted is a state that can be used and kept.
            if let decoded = try? MasterState(decoding: bytes) {
                accepted += 1
                #expect(try MasterState(decoding: decoded.encoded) == decoded, "seed \(seed)")
            }
        }
        #expect(accepted > 0, "seed \(seed)")
    }
}
