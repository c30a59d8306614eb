import Model
import Raft

// The wire format of Raft's messages: a version, the sender, the receiver, the term, a tag and its fields.

extension RaftEncoder {
    /// Writes the number of entries, followed by the entries.
    fileprivate mutating func put(_ entries: [Entry]) {
        put(UInt32(entries.count))
        for entry in entries {
            put(entry.index)
            put(entry.term)
            put(entry.type)
            put(entry.payload)
        }
    }

    fileprivate mutating func put(_ snapshot: Snapshot) {
        put(snapshot.index)
        put(snapshot.term)
        put(snapshot.identity)
        put(snapshot.membership)
        put(snapshot.state)
    }
}

extension RaftDecoder {
    /// Reads log entries, which must follow the index `previous` without a gap.
    fileprivate mutating func entries(after previous: LogIndex) throws(RaftCodingError) -> [Entry] {
        let count: UInt32 = try integer()
        var entries: [Entry] = []
        var last = previous
        for _ in 0..<count {
            let index: LogIndex = try integer()
            // Indexes must be contiguous and must not overflow.
            guard last < .max, index == last + 1 else {
                throw invalid("an entry's index", "\(index) after \(last)")
            }
            last = index
            let term: Term = try integer()
            let type: UInt8 = try integer()
            entries.append(Entry(index: index, term: term, type: type, payload: try block()))
        }
        return entries
    }

    fileprivate mutating func snapshot() throws(RaftCodingError) -> Snapshot {
        let index: LogIndex = try integer()
        // Leave room for later indexes, so that they cannot overflow.
        guard index < .max / 2 else { throw invalid("a snapshot's index", "\(index)") }
        let term: Term = try integer()
        let identity = try identity()
        let membership = try membership()
        return Snapshot(
            index: index, term: term, identity: identity, membership: membership,
            state: try block())
    }
}

extension Message {
    private static let version: UInt8 = 1

    /// The wire tags of the message types.
    private enum Tag: UInt8 {
        case preVote = 1, preVoteReply, vote, voteReply, append, appended, appendRejected
        case heartbeat, heartbeatReply, snapshot, timeoutNow, removed
    }

    /// The payload of a message frame.
    var encoded: [UInt8] {
        var out = RaftEncoder()
        out.put(Message.version)
        out.put(from)
        out.put(to)
        out.put(term)
        func begin(_ tag: Tag) { out.put(tag.rawValue) }
        switch body {
        case .preVote(let lastIndex, let lastTerm):
            begin(.preVote)
            out.put(lastIndex)
            out.put(lastTerm)
        case .preVoteReply(let isGranted):
            begin(.preVoteReply)
            out.put(isGranted)
        case .vote(let lastIndex, let lastTerm, let isTransfer):
            begin(.vote)
            out.put(lastIndex)
            out.put(lastTerm)
            out.put(isTransfer)
        case .voteReply(let isGranted):
            begin(.voteReply)
            out.put(isGranted)
        case .append(let previousIndex, let previousTerm, let commit, let entries):
            begin(.append)
            out.put(previousIndex)
            out.put(previousTerm)
            out.put(commit)
            out.put(entries)
        case .appended(let match):
            begin(.appended)
            out.put(match)
        case .appendRejected(let rejected, let hintIndex, let hintTerm, let heard):
            begin(.appendRejected)
            out.put(rejected)
            out.put(hintIndex)
            out.put(hintTerm)
            out.put(heard)
        case .heartbeat(let commit, let sequence):
            begin(.heartbeat)
            out.put(commit)
            out.put(sequence)
        case .heartbeatReply(let sequence):
            begin(.heartbeatReply)
            out.put(sequence)
        case .snapshot(let snapshot):
            begin(.snapshot)
            out.put(snapshot)
        case .timeoutNow:
            begin(.timeoutNow)
        case .removed(let index):
            begin(.removed)
            out.put(index)
        }
        return out.bytes
    }

    /// Decodes the payload of a message frame.
    init(decoding bytes: [UInt8]) throws(RaftCodingError) {
        var input = RaftDecoder(bytes, of: "a message")
        try input.version(Message.version)
        let from: NodeID = try input.integer()
        let to: NodeID = try input.integer()
        let term: Term = try input.integer()
        let number: UInt8 = try input.integer()
        guard let tag = Tag(rawValue: number) else { throw input.invalid("body", "\(number)") }
        let body = try Message.body(tag, &input)
        try input.end()
        self.init(from: from, to: to, term: term, body: body)
    }

    /// Reads the fields of the message type that `tag` names.
    private static func body(
        _ tag: Tag, _ input: inout RaftDecoder
    ) throws(RaftCodingError) -> Body {
        switch tag {
        case .preVote:
            return .preVote(lastIndex: try input.integer(), lastTerm: try input.integer())
        case .preVoteReply: return .preVoteReply(isGranted: try input.bool())
        case .vote:
            return .vote(
                lastIndex: try input.integer(), lastTerm: try input.integer(),
                isTransfer: try input.bool())
        case .voteReply: return .voteReply(isGranted: try input.bool())
        case .append:
            let previous: LogIndex = try input.integer()
            let previousTerm: Term = try input.integer()
            let commit: LogIndex = try input.integer()
            return .append(
                previousIndex: previous, previousTerm: previousTerm, commit: commit,
                entries: try input.entries(after: previous))
        case .appended: return .appended(match: try input.integer())
        case .appendRejected:
            return .appendRejected(
                rejected: try input.integer(), hintIndex: try input.integer(),
                hintTerm: try input.integer(), heard: try input.integer())
        case .heartbeat:
            return .heartbeat(commit: try input.integer(), sequence: try input.integer())
        case .heartbeatReply: return .heartbeatReply(sequence: try input.integer())
        case .snapshot: return .snapshot(try input.snapshot())
        case .timeoutNow: return .timeoutNow
        case .removed: return .removed(index: try input.integer())
        }
    }
}
