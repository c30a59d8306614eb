package import Allocation
import RaftNode

extension MasterState: ReplicatedState {
    /// The newest version of the stored state that this release reads; version 1 adds the catalog.
    package static var newestFormatLevel: UInt8 { 1 }

    package var formatLevel: UInt8 { catalog.isEnabled ? 1 : 0 }

    /// Decodes and applies one committed command.
    package mutating func apply(_ command: [UInt8]) throws -> MasterResult {
        apply(try MasterCommand(decoding: command))
    }
}
