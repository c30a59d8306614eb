import ClusterClient
import CommandSupport
import Gateway
import Model

/// Takes keys out of use in the key file, and then makes sure that the gateways refuse them.
struct Revocation {
    private let path: String
    /// The keys that the edit has revoked.
    let edited: [RevokedKey]
    /// ``edited``, and the keys of the same choice that an earlier run has left unconfirmed.
    let keys: [RevokedKey]
    /// The names that the command has chosen as a whole, and that have no working key left.
    private let names: [String]
    private let isRepeated: Bool

    /// Runs `edit`, which gets the choice's unconfirmed keys, and returns those that it revokes.
    init(
        _ choice: KeyChoice, in path: String, isDryRun: Bool,
        _ edit: (inout KeyFileEditor, _ unconfirmed: [RevokedKey]) throws -> [RevokedKey]
    ) throws {
        self.path = path
        (edited, keys, names, isRepeated) = try KeyFileAccess.change(
            path, mayBeNew: false, isDryRun: isDryRun
        ) {
            editor, place in
            var record = UnconfirmedKeys(place)
            let earlier = record.keys(of: choice, beside: editor)
            let new = try edit(&editor, earlier)
            // The record is written first, so that an interrupted command can be repeated.
            if !isDryRun { try record.add(new) }
            let keys = new + earlier.filter { !new.contains($0) }
            let now = KeyCommands.now
            let names = [choice.word ?? choice.name].compactMap(\.self).filter { name in
                choice.accessKey == nil && keys.contains { $0.name == name }
                    && !editor.keys.contains { $0.name == name && $0.state(at: now) == .active }
            }
            return (new, keys, names, !earlier.isEmpty)
        }
    }

    /// Waits for the gateways, and throws if one may still accept a key; `added` should work instead.
    func confirm(with cluster: KeyCluster, added: ListedKey? = nil) throws {
        let inquiry = KeyInquiry(
            revoked: keys, names: names, added: added.map { [RevokedKey($0).mark] } ?? [])
        try GatewayWait(inquiry: inquiry, cluster: cluster, path: path, isRepeated: isRepeated)
            .run()
        try KeyFileAccess.holdingLock(of: path) { place in
            var record = UnconfirmedKeys(place)
            try record.remove(keys)
        }
    }
}
