import Model
import WireMessages

/// The decoded records in one page of a snapshot.
///
/// A page has records of only one kind, which follows from its number.
struct PageContents {
    var volumes: [VolumeRow] = []
    var directories: [DirectoryRow] = []
    var rules: [CollectionRule] = []
    var site: SiteRecord?

    /// The stored form of the page.
    ///
    /// Joining the forms of two pages gives the form of a page with the records of both. A
    /// ``RowPage`` relies on that to change one row without encoding the others.
    var encoded: [UInt8] {
        var page = Stored_Page()
        page.volumes = volumes.map(\.message)
        page.directories = directories.map(\.message)
        page.rules = rules.map(\.message)
        if let site { page.site = site.message }
        return page.serializedBytes()
    }
}

extension PageContents {
    init(decoding bytes: [UInt8]) throws(MasterCodingError) {
        let page = try Stored_Page(stored: bytes)
        volumes = try page.volumes.map(VolumeRow.init)
        directories = try page.directories.map(DirectoryRow.init)
        rules = try page.rules.map(CollectionRule.init)
        if page.hasSite { site = try SiteRecord(page.site) }
    }
}
