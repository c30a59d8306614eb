import Platform
import Sockets

/// Who may write and delete.
///
/// With a white list: who is on it. Without one, but with a signing key: who shows a token. With
/// neither: this machine, or everybody when the operator said so.
struct AccessRules: Sendable {
    private let networks: NetworkList
    private let allowsEverybody: Bool
    private let ownAddress: String

    init(_ configuration: VolumeConfiguration) throws(VolumeServiceError) {
        networks = NetworkList([])
        allowsEverybody = configuration.isInsecure || !configuration.signingKey.isEmpty
        ownAddress = configuration.ip
        try replaceWhiteList(with: configuration.whiteList)
    }

    /// Lets in who is on another white list from here on; an entry that is none changes nothing.
    func replaceWhiteList(with entries: [String]) throws(VolumeServiceError) {
        var found: [IPNetwork] = []
        for entry in entries {
            guard let network = IPNetwork(entry) else { throw .whiteList(entry) }
            found.append(network)
        }
        networks.replace(with: found)
    }

    /// What to say to who is refused although no white list names anybody; `nil` with a white list.
    var refusal: String? {
        guard networks.isEmpty else { return nil }
        return
            "writes are allowed from localhost only: start the server with a -whiteList that "
            + "includes this client, or with -insecure"
    }

    /// Whether a client may write and delete; a token may be asked for beside this.
    func allows(_ text: String) -> Bool {
        if let verdict = networks.admits(text) { return verdict }
        if allowsEverybody || text == ownAddress { return true }
        return IPAddress(text)?.isLoopback == true || OwnAddresses.contains(text)
    }
}

extension VolumeConfiguration {
    /// Whether a text can be an entry of ``whiteList``: an address, or a network as `10.0.0.0/8`.
    public static func isWhiteListEntry(_ text: String) -> Bool { IPNetwork(text) != nil }
}
