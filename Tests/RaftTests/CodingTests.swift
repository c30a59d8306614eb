import Model
import Raft
import Testing

@Suite("Bytes of membership and genesis")
struct CodingTests {
    private let membership = Membership([
        Member(id: 9, role: .learner, address: "c:3", addressVersion: 2),
        Member(id: 2, role: .voter, address: "a:1"), Member(id: 5, role: .voter, address: "b:2"),
    ])

    @Test func membershipComesBack() throws {
        #expect(try Membership(decoding: membership.encoded) == membership)
        #expect(membership.members.map(\.id) == [2, 5, 9])
        #expect(membership.voters == [2, 5])
        #expect(membership.quorum == 2)
    }

    @Test func genesisComesBack() throws {
        let cluster = ClusterID(high: 0x0123_4567_89AB_4DEF, low: 0x8123_4567_89AB_CDEF)
        let genesis = Genesis(
            identity: ClusterIdentity(cluster: cluster, recoveryNumber: 7), membership: membership)
        #expect(try Genesis(decoding: genesis.encoded) == genesis)
        #expect(genesis.entry.index == 1)
    }

    @Test func everyPrefixAndEveryChangedByteIsAnErrorOrOtherMembers() {
        let bytes = membership.encoded
        for length in bytes.indices {
            #expect(throws: RaftCodingError.self) {
                try Membership(decoding: Array(bytes[..<length]))
            }
        }
        for position in bytes.indices {
            var changed = bytes
            changed[position] ^= 0xFF
            let read = try? Membership(decoding: changed)
            #expect(read != membership)
        }
    }

    @Test func idsOutOfOrderAreRefused() {
        var out = RaftEncoder()
        out.put(1 as UInt8)
        out.put(2 as UInt8)
        for id in [5, 5] as [NodeID] {
            out.put(id)
            out.put(1 as UInt8)
            out.put(0 as UInt64)
            out.put("a:1")
        }
        #expect(throws: RaftCodingError.self) { try Membership(decoding: out.bytes) }
    }
}
