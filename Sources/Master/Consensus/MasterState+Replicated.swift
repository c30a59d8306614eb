package import Allocation
import RaftNode

extension MasterState: ReplicatedState {
    /// The newest version of the stored state that this release reads.
    ///
    /// Version 1 adds the catalog, and version 2 erasure coding.
    package static var newestFormatLevel: UInt8 { 2 }

    package var formatLevel: UInt8 { usesErasureCoding ? 2 : catalog.isEnabled ? 1 : 0 }

    /// Decodes and applies one committed command.
    package mutating func apply(_ command: [UInt8]) throws -> MasterResult {
        apply(try MasterCommand(decoding: command))
    }
}
