/// The purpose of a job.
package enum JobKind: String, Sendable, CaseIterable {
    case record, reconfigure, notify
    case create, repair, rejoin, join, move, drain, balance, placement, migrate, replication
    case prepare, heal, audit, compare, merge, accept, forget
    case cleanup, remove, delete, expire, vacuum
    case encode, decode, convert, rebuild, rebase, retire, verify, tier

    /// Whether this is a control job, which keeps the volume available.
    ///
    /// A control job may run alongside the volume's other job, and is omitted from listings.
    package var isControl: Bool { self == .record || self == .reconfigure || self == .notify }
    /// Whether the job moves a replica or a shard between servers or disks.
    package var isMove: Bool { [.move, .drain, .balance, .placement, .migrate].contains(self) }
}
