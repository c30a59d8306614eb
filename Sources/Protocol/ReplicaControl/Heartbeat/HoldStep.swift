/// A step of a *hold*: the pause of a volume's writes while a master of release 0.1 moves it.
public enum HoldStep: UInt32, Sendable {
    /// Changes nothing; succeeds only on servers that support these steps.
    case ask
    /// Makes new client writes wait, and returns when those in flight have finished.
    case wait
    /// Blocks all writes, even after a restart.
    case seal
    /// Resumes writes, and looks up the volume's other replicas again.
    case resume
}
