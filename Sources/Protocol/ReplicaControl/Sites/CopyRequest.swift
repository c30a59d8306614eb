package import Model

/// Asks a member to apply records from the other site on all members of its volume.
package struct CopyRequest: Sendable {
    package struct File: Sendable {
        /// The record as its source has sent it; an absent one deletes the file.
        package var piece: PeerReadReply.Piece
        /// The fingerprint of the file that is to be replaced; 0 if there must be none.
        package var expected: UInt64

        package init(_ piece: PeerReadReply.Piece, expecting expected: UInt64) {
            self.piece = piece
            self.expected = expected
        }
    }

    package enum Outcome: Sendable, Hashable {
        /// Every member now has the file with this fingerprint, or none if it is 0.
        case applied(UInt64)
        /// The file is not the expected one, or its source has changed between two pieces.
        case changed
        /// The server keeps the piece, and awaits the next.
        case partial
    }

    package var volume: VolumeID
    package var openID: OpenID
    /// The generation of the mirror in which every member must be; see ``SiteState/generation``.
    package var generation: UInt64
    /// A random id that the pieces of one record share.
    package var transfer: UInt64 = 0
    /// Where the first piece begins in its record.
    package var offset: UInt64 = 0
    /// At most ``PeerRead/keyLimit`` whole records, or one piece of a larger one.
    package var files: [File]

    package init(volume: VolumeID, openID: OpenID, generation: UInt64, files: [File]) {
        self.volume = volume
        self.openID = openID
        self.generation = generation
        self.files = files
    }
}
