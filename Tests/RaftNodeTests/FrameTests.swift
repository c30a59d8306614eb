import Bytes
import Raft
import TestSupport
import Testing

@testable import RaftNode

@Suite struct FrameTests {
    static let snapshot = Snapshot(
        index: 9, term: 3,
        identity: ClusterIdentity(cluster: ClusterID(high: 1, low: 2), recoveryNumber: 3),
        membership: Membership([Member(id: 4, role: .voter, address: "a:1")]), state: [1, 2, 3])

    static let bodies: [Message.Body] = [
        .preVote(lastIndex: 5, lastTerm: 2), .preVoteReply(isGranted: true),
        .vote(lastIndex: 5, lastTerm: 2, isTransfer: true), .voteReply(isGranted: false),
        .append(previousIndex: 0, previousTerm: 0, commit: 0, entries: []),
        .append(
            previousIndex: 7, previousTerm: 2, commit: 6,
            entries: [
                Entry(index: 8, term: 2, type: 1, payload: [1, 2]),
                Entry(index: 9, term: 3, type: 2, payload: []),
            ]),
        .appended(match: 9), .appendRejected(rejected: 7, hintIndex: 5, hintTerm: 1, heard: 3),
        .heartbeat(commit: 3, sequence: 8), .heartbeatReply(sequence: 8), .snapshot(snapshot),
        .timeoutNow, .removed(index: 12),
    ]

    @Test func aGoodbyeMaySayWhoSaysIt() {
        for sender in [nil, Goodbye.Sender(node: .max, boot: 7)] {
            let goodbye = Goodbye(reason: "no master known here", sender: sender)
            #expect(Goodbye(decoding: goodbye.encoded) == goodbye)
        }
        let long = Goodbye(reason: String(repeating: "x\0", count: 600), sender: nil)
        #expect(Goodbye(decoding: long.encoded).reason == String(repeating: "x", count: 512))
        #expect(Goodbye(decoding: Array("odd".utf8) + [0, 1, 2]) == Goodbye(reason: "odd"))
        #expect(Goodbye(decoding: []) == Goodbye(reason: ""))
    }

    @Test(arguments: bodies) func messagesComeBack(_ body: Message.Body) throws {
        let message = Message(from: 1, to: .max, term: 1 << 40, body: body)
        let bytes = message.encoded
        #expect(try Message(decoding: bytes) == message)
        for count in 0..<bytes.count {
            #expect(throws: RaftCodingError.self) { try Message(decoding: Array(bytes[..<count])) }
        }
        #expect(throws: RaftCodingError.self) { try Message(decoding: bytes + [0]) }
        // whatever the bytes are: an error or another message, never a crash
        for index in bytes.indices {
            for bit in 0..<8 {
                var flipped = bytes
                flipped[index] ^= 1 << UInt8(bit)
                if let other = try? Message(decoding: flipped) { #expect(other != message) }
            }
        }
    }

    private static func stream() -> (bytes: ByteBuffer, frames: [Frame]) {
        var bytes = ByteBuffer(bytes: RaftPreface.magic)
        var frames: [Frame] = []
        for (index, kind) in Frame.Kind.allCases.enumerated() {
            let frame = Frame(kind: kind, payload: Array(repeating: UInt8(index), count: index * 3))
            frame.write(to: &bytes)
            frames.append(frame)
        }
        return (bytes, frames)
    }

    @Test(arguments: [1, 2, 3, 7, 4096]) func framesComeBackInAnyPieces(_ size: Int) throws {
        var (bytes, frames) = FrameTests.stream()
        var reader = FrameReader(awaitsPreface: true)
        var found: [Frame] = []
        while let piece = bytes.readSlice(length: min(size, bytes.readableBytes)),
            piece.readableBytes > 0
        {
            reader.append(piece)
            while let frame = try reader.next() { found.append(frame) }
        }
        #expect(found == frames)
        #expect(reader.pendingBytes == 0)
    }

    @Test func flippedBitsAreFound() throws {
        let (bytes, frames) = FrameTests.stream()
        for index in 0..<bytes.readableBytes {
            var flipped = bytes
            let byte = try #require(bytes.getInteger(at: index, as: UInt8.self))
            flipped.setInteger(byte ^ 0x10, at: index)
            var reader = FrameReader(awaitsPreface: true)
            reader.append(flipped)
            var found: [Frame] = []
            do {
                while let frame = try reader.next() { found.append(frame) }
            } catch {
                #expect(!error.description.isEmpty)
            }
            // a length that became longer only waits
            #expect(found.count < frames.count)
            #expect(found == Array(frames.prefix(found.count)))
        }
    }

    @Test func lengthsAreLimited() {
        var reader = FrameReader(awaitsPreface: false)
        var bytes = ByteBuffer()
        bytes.writeInteger(UInt32(Frame.handshakeLimit + 1))
        reader.append(bytes)
        #expect(
            throws: FrameError.tooLong(
                length: Frame.handshakeLimit + 1, limit: Frame.handshakeLimit)
        ) { try reader.next() }
    }

    @Test func randomBytesAreNoFrames() {
        var seed = Seed("randomBytesAreNoFrames")
        for _ in 0..<2000 {
            var reader = FrameReader(awaitsPreface: seed.next() % 2 == 0)
            let bytes = ByteBuffer(bytes: seed.bytes(Int(seed.next() % 200)))
            reader.append(bytes)
            do {
                while try reader.next() != nil { Issue.record("a frame of random bytes") }
            } catch {
                #expect(!"\(error)".isEmpty)
            }
            _ = try? Message(decoding: seed.bytes(Int(seed.next() % 100)))
        }
    }

    @Test func queuesKeepTheirOrder() {
        var queue = Queue<Int>()
        var next = 0
        for value in 0..<10_000 {
            queue.append(value)
            if value % 3 != 0 {
                #expect(queue.popFirst() == next)
                next += 1
            }
        }
        #expect(queue.count == 10_000 - next)
        #expect(queue.first == next && queue.last == 9999)
        #expect(queue.removeAll() == Array(next..<10_000))
        #expect(queue.isEmpty && queue.popFirst() == nil)
    }
}
