/// Mistakes of what drives a core; each must be found out.
enum DriverMutant: String, CaseIterable, Sendable {
    case voteNotPersisted, termNotPersisted
    /// Answers leave before what they claim is durable.
    case sendsBeforePersist
    /// A batch counts as durable when it is handed to the disk.
    case countsBeforePersist
    /// A volume id is computed where it is asked for, not where it is applied.
    case idComputedAtProposal
    /// A snapshot lacks the last entry it claims to hold.
    case staleSnapshot
    /// Key windows are cut from the state as it is, without asking the log.
    case windowWithoutLog
    /// A new leader goes on with the window of the one before it.
    case windowInherited
    /// A record that fails its checksum is read all the same.
    case damageBelieved
    /// The log is cut off before a record that fails its checksum.
    case damageCutOff
    /// Timeouts stay as configured, however slow disks and links are.
    case fixedTimeouts

    var store: StoreMutant? { StoreMutant(rawValue: rawValue) }
}
