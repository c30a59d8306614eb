/// The purpose of a job; `JobPolicy` says how the leader treats each kind.
package enum JobKind: String, Sendable, CaseIterable {
    case record, reconfigure, notify
    case create, repair, rejoin, join, move, drain, balance, placement, migrate, replication
    case prepare, heal, audit, compare, merge, accept, forget
    case cleanup, remove, delete, expire, vacuum
    case encode, decode, convert, rebuild, rebase, retire, verify, tier
}
