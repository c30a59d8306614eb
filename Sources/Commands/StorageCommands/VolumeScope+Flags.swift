package import Backup
package import Model

extension VolumeScope {
    /// Creates the selection of volumes from the values of `-volumeId` and `-collection`.
    package init(ids: [VolumeID], givenCollection collection: String?) {
        // With a volume id, an empty collection matches any, as scripts for SeaweedFS expect.
        self.init(ids: ids, collection: !ids.isEmpty && collection == "" ? nil : collection)
    }
}
