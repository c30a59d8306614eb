package import Allocation
import RaftNode

extension MasterState: ReplicatedState {
    /// Level 1 has the catalog.
    package static var newestFormatLevel: UInt8 { 1 }

    package var formatLevel: UInt8 { catalog.isEnabled ? 1 : 0 }

    /// Takes one committed command.
    package mutating func apply(_ command: [UInt8]) throws -> MasterResult {
        apply(try MasterCommand(decoding: command))
    }
}
