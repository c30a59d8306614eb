"""The bugs that `tools/dev/trip-assertions` plants."""

from typing import NamedTuple


class Bug(NamedTuple):
    assertion: str
    simulator: str
    file: str
    # The file has this text once.
    right: str
    # In this replacement, BUG stands for the condition that the bug is chosen.
    planted: str


ENGINE, MASTERS, CLUSTER = r"^SimulationTests\..*/seedsHold", "MastersSimulationTests/mastersHold", "ClusterSimulationTests/seedsHold"
NEEDLES, COORDINATION, RAFT = "Sources/Needles/", "Sources/Coordination/", "Sources/Coordination/Raft/Core/RaftCore+"

BUGS = [
    Bug("the data below the watermark is synced", ENGINE, NEEDLES + "Index/Volume+Checkpoint.swift",
        "if snapshot.isDirty ||", "if !BUG, snapshot.isDirty ||"),
    Bug("a batch is written before it is published", ENGINE, NEEDLES + "Write/CommitBatch.swift",
        "flush()\n        let isChanged", "if !BUG { flush() }\n        let isChanged"),
    Bug("append times increase", CLUSTER, NEEDLES + "Write/CommitBatch.swift",
        "{ max(clock, counts.lastAppend + 1) }", "{ BUG ? clock : max(clock, counts.lastAppend + 1) }"),
    Bug("a message promises only what is durable", MASTERS, RAFT + "Messages.swift",
        "if match <= persistence.durableIndex {", "if BUG || match <= persistence.durableIndex {"),
    Bug("a majority has each committed entry", MASTERS, RAFT + "Leading.swift",
        "matches.append(persistence.durableIndex)", "matches.append(BUG ? log.lastIndex : persistence.durableIndex)"),
    Bug("only durable entries are applied", MASTERS, RAFT + "Ready.swift",
        "let end = min(", "let end = BUG ? commit : min("),
    Bug("a leader has the votes of a majority", MASTERS, RAFT + "Election.swift",
        "guard granted.count(", "guard (BUG ? 1 : 0) + granted.count("),
    Bug("an open replica's epoch never falls", CLUSTER, COORDINATION + "Replication/ReplicaHost+Directives.swift",
        "directive.openID, directive.epoch > state", "directive.openID, BUG || directive.epoch > state"),
    Bug("a volume runs one job at a time", CLUSTER, COORDINATION + "Cluster/Scheduling/Scheduler.swift",
        "guard controlling[id] == nil,", "guard BUG || controlling[id] == nil,"),
    Bug("the loads count the running jobs", CLUSTER, COORDINATION + "Cluster/Scheduling/Scheduler.swift",
        "error == nil\n        slots.release(job.slots)", "error == nil\n        if !BUG || error == nil { slots.release(job.slots) }"),
]
