/// What a *disk server* says about its disk; that is a volume server which `weed server -eachDisk` runs.
///
/// It has one directory. It also runs while that directory is unusable, and takes a new directory
/// at the same path only from a disk that is really mounted.
package struct OwnDisk: Sendable, Hashable {
    /// Names the device among those of its machine; empty without a usable disk.
    package var device: String
    /// Whether the state of the machine's master is on the same device.
    package var holdsMaster: Bool

    package init(device: String = "", holdsMaster: Bool = false) {
        self.device = device
        self.holdsMaster = holdsMaster
    }
}
