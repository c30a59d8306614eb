/// The names of settings in error messages: properties for the library, flags for the server.
package struct SettingNames: Sendable {
    let freeSpaceFloor, maxVolumes, diskType: String

    /// The properties of ``StoreConfiguration``.
    package static let properties = SettingNames(
        freeSpaceFloor: "freeSpaceFloor", maxVolumes: "maxVolumes", diskType: "diskType")
    /// The flags of a volume server.
    package static let flags = SettingNames(
        freeSpaceFloor: "-minFreeSpace", maxVolumes: "-max", diskType: "-disk")
}
