package import Allocation
import RaftNode

extension MasterState: ReplicatedState {
    /// The newest version of the stored state that this release reads.
    package static var newestFormatLevel: UInt8 { StateFormat.newest.rawValue }
    package static var oldestFormatLevel: UInt8 { StateFormat.oldest.rawValue }

    package var formatLevel: UInt8 { format.rawValue }

    /// Decodes and applies one committed command.
    package mutating func apply(_ command: [UInt8]) throws -> MasterResult {
        apply(try MasterCommand(decoding: command))
    }
}
