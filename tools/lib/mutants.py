"""Mistakes that could be made in the masters' consensus, each as one change of its source."""

CORE, BOOTSTRAP, LOG = "Sources/Coordination/Raft/Core/", "Sources/Coordination/Raft/Bootstrap/", "Sources/RaftLog/"

# name: file, text as it stands (once), text of the mistake, and perhaps a test of Tests/RaftTests that
# finds it where chance does not: because other lines guard against the same, or it takes too much at once.
# The simulated masters have simulated disks: what is wrong in the log itself is found by Tests/RaftLogTests.
MUTANTS = {
    "either newer term or longer log wins a vote": (
        CORE + "EntryLog.swift",
        "term > lastTerm || (term == lastTerm && index >= lastIndex)",
        "term >= lastTerm || index >= lastIndex"),
    "an entry of an older term is counted": (
        CORE + "RaftCore+Leading.swift",
        "log.term(at: index) == term\n        else { return }\n        setCommit(index)",
        "log.term(at: index) != nil\n        else { return }\n        setCommit(index)",
        "figureEight"),
    "a master that is filled after a recovery acts on what was": (
        CORE + "RaftCore+Election.swift",
        "removedAt == nil, (history.latest.identity?.recoveryNumber ?? 0) >= recoveryNumber",
        "removedAt == nil",
        "votesOfAnEarlierEpochAreOver"),
    "learners are counted": (
        CORE + "RaftCore+Leading.swift",
        "let voters = leadership.peers.filter { membership.isVoter($0.id) }",
        "let voters = leadership.peers"),
    "one less than a majority decides": (
        "Sources/Coordination/Raft/Membership.swift",
        "public var quorum: Int { voters.count / 2 + 1 }",
        "public var quorum: Int { max(voters.count / 2, 1) }"),
    "entries are acknowledged before they are durable": (
        CORE + "RaftCore+Messages.swift",
        "if match <= persistence.durableIndex {",
        "if match <= log.lastIndex {"),
    "a vote leaves before it is durable": (
        CORE + "RaftCore+Election.swift",
        "sendAfterPersist(.voteReply(isGranted: true), to: message.from)",
        "send(.voteReply(isGranted: true), to: message.from)"),
    "a candidacy leaves before it is durable": (
        CORE + "RaftCore+Election.swift",
        "sendAfterPersist(body, to: voter)",
        "send(body, to: voter)"),
    "a leader counts itself before its disk has it": (
        CORE + "RaftCore+Leading.swift",
        "matches.append(persistence.durableIndex)",
        "matches.append(log.lastIndex)"),
    "entries take effect before they are durable here": (
        CORE + "RaftCore+Ready.swift",
        "let end = min(commit, persistence.durableIndex)",
        "let end = min(commit, log.lastIndex)"),
    "an acknowledgement is matched by index alone": (
        CORE + "Persistence.swift",
        "if let first = later.removesFrom { limit = min(limit, first == 0 ? 0 : first - 1) }",
        "if let first = later.removesFrom { limit = max(limit, first - first) }",
        "anAcknowledgementOfAnEarlierWriteDoesNotVouch"),
    "entries that are there are cut off again": (
        CORE + "RaftCore+Following.swift",
        "if known.term == entry.term {\n                    try checkSame(known, entry)\n"
        "                    continue\n                }",
        "if known.term == entry.term {\n                    try checkSame(known, entry)\n"
        "                    if entry.index <= commit { continue }\n                }"),
    "a follower commits beyond the message": (
        CORE + "RaftCore+Following.swift",
        "setCommit(min(commit, lastIndex))",
        "setCommit(min(commit, log.lastIndex))",
        "onlyTheLastIndexOfAMessageIsCommitted"),
    "a heartbeat commits what may be another's": (
        CORE + "RaftCore+Following.swift",
        "setCommit(min(commit, leaderMatch, log.lastIndex))",
        "setCommit(min(commit, log.lastIndex))",
        "onlyTheLastIndexOfAMessageIsCommitted"),
    "the membership changes before the leader has committed": (
        CORE + "RaftCore+Proposals.swift",
        "guard hasCommittedInTerm, history.latest.index <= commit else",
        "guard history.latest.index <= commit else",
        "theBugOfSingleServerChanges"),
    "two changes of the membership at once": (
        CORE + "RaftCore+Proposals.swift",
        "guard hasCommittedInTerm, history.latest.index <= commit else",
        "guard hasCommittedInTerm else",
        "oneChangeAtATimeAndNoneBeforeTheOwnEntry"),
    "a membership outlives its entry": (
        CORE + "RaftCore+Following.swift",
        "        history.truncate(from: entry.index)\n", "",
        "aChangeThatIsLostIsTakenBack"),
    "a snapshot takes the state back": (
        CORE + "RaftCore+Following.swift",
        "guard snapshot.index > commit else {",
        "guard snapshot.index > 0 else {",
        "aLateSnapshotTakesNothingBack"),
    "a leader that leaves counts itself": (
        CORE + "RaftCore+Leading.swift",
        "if membership.isVoter(id) { matches.append(persistence.durableIndex) }",
        "matches.append(persistence.durableIndex)"),
    "a vote is forgotten with its term": (
        CORE + "RaftCore+Election.swift",
        "let isFree = vote == message.from || (vote == 0 && leader == nil)\n        guard isFree, isTransfer",
        "let isFree = vote == message.from || leader == nil\n        guard isFree, isTransfer"),
    "one voter's grant counts twice": (
        CORE + "RaftCore+Election.swift",
        "if membership.isVoter(voter), !granted.contains(voter) { granted.append(voter) }\n"
        "        guard granted.count(where: membership.isVoter) >= membership.quorum else { return }",
        "if membership.isVoter(voter) { granted.append(voter) }\n"
        "        guard granted.count(where: membership.isVoter) >= membership.quorum else { return }"),
    "a candidate counts itself before its disk has the vote": (
        CORE + "RaftCore.swift",
        "if role == .candidate, durable.term == term, durable.vote == id {",
        "if role == .candidate, durable.term <= term {"),
    "a leader that hears from no majority stays": (
        CORE + "RaftCore+Leading.swift",
        "guard heard + (membership.isVoter(id) ? 1 : 0) >= membership.quorum else {",
        "guard heard + 9 >= membership.quorum else {"),
    "the question for votes puts off the election": (
        CORE + "RaftCore+Election.swift",
        "            // A pre-vote changes neither the election timer nor the hard state.\n",
        "            resetElectionTimer()\n            leaderHeard = now\n",
        "aPreVotePutsOffNoElection"),
    "a term is forgotten when it starts with nothing": (
        CORE + "Persistence.swift",
        "hardState.term != handedHardState.term || hardState.vote != handedHardState.vote",
        "hardState.vote != handedHardState.vote && hardState.vote != 0"),
    "an answer of an older term is believed": (
        CORE + "RaftCore+Messages.swift",
        "        } else if message.term < term {\n            rejectOlderTerm(message)\n            return\n",
        "        } else if message.term + 1 < term {\n            rejectOlderTerm(message)\n            return\n"),
    "a follower that was started again is not shown what is committed": (
        CORE + "RaftCore+Leading.swift",
        "if leadership.sequence % LeaderProgress.roundsPerAppend == 0 {",
        "if leadership.sequence == 0 {"),
    "a node that has pledged itself does so again": (
        BOOTSTRAP + "Bootstrap.swift",
        "            phase = .pledged\n            identity = genesis.identity",
        "            phase = .blank\n            identity = genesis.identity"),
    "a cluster is made without asking everybody": (
        BOOTSTRAP + "Bootstrap+Deciding.swift",
        "missingPeers.isEmpty && respondingListed.isEmpty && !isUnsureAlone",
        "respondingListed.isEmpty && !isUnsureAlone"),
    "a master that reaches itself behind a shared name takes itself to be alone": (
        BOOTSTRAP + "Bootstrap+Deciding.swift",
        "respondingListed.isEmpty && !isUnsureAlone",
        "respondingListed.isEmpty",
        "BootstrapNameTests"),
    "requests of other clusters are granted": (
        BOOTSTRAP + "JoinCoordinator.swift",
        "if let mine = current?.identity, mine != identity {",
        "if let mine = current?.identity, mine.recoveryNumber > identity.recoveryNumber + 9 {",
        "JoinCoordinatorTests"),
    "a removal is believed that was taken back": (
        BOOTSTRAP + "Bootstrap+Hearing.swift",
        "let index = status.removedAt, isCounted(in: status.term) == false,",
        "let index = status.removedAt,",
        "aRemovalThatIsReadLateIsNoRemoval"),
    "the log takes a second pledge": (
        LOG + "Contents+StoredNodeState.swift",
        "guard let first = try entry(1, txn.reading, &refuse), first.entry == genesis.entry",
        "guard try entry(1, txn.reading, &refuse) != nil",
        "ContractTests"),
    "the log takes entries of another cluster": (
        LOG + "Contents+Verify.swift",
        "guard identity.cluster == own.cluster else { return",
        "guard identity.cluster.high > 0 else { return",
        "RaftLogTests.RaftLogTests"),
    "a checksum is not compared": (
        LOG + "Schema.swift",
        "guard stored == computed else {",
        "guard stored == computed || !path.isEmpty else {",
        "DamageTests"),
    "a record with a wrong checksum is cut off": (
        LOG + "Contents+Verify.swift",
        "let (entry, crc, previous) = try refuse.passing { () throws(RaftLogError) in\n"
        "                    try Schema.decode(value, index: index, path: path)\n"
        "                }",
        "guard let (entry, crc, previous) = try? Schema.decode(value, index: index, path: path)\n"
        "                else { break }",
        "DamageTests"),
    "the directory of a new log is not synced": (
        LOG + "RaftLog.swift",
        "            try disk.syncDirectory(parent(directory))\n",
        "            if directory.isEmpty { try disk.syncDirectory(parent(directory)) }\n",
        "BirthTests"),
}
