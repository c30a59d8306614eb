import Platform

/// Tells damage from the other reasons for which a volume does not open.
enum OpeningDamage {
    /// Returns whether the start of the data file is lost, so that no later attempt can succeed; blocks.
    static func explains(_ error: NeedleError, _ paths: VolumePaths, on disk: any Disk) -> Bool {
        guard let file = try? disk.open(paths.data, .read) else { return false }
        let version: UInt8?
        do {
            version = try file.bytes(at: 0, count: 1).first
        } catch {
            return error.isDeviceError
        }
        guard case .damaged = error else { return false }
        // Any other version may be a later release's format.
        return version.map { $0 <= SuperBlock.currentVersion || $0 == ThinHeader.version } ?? true
    }
}
