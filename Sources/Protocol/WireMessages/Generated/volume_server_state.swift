// Written by tools/dev/generate-messages from volume_server_state.proto: change that, not this.
// swift-format-ignore-file

/// maintenance: the server takes no new volumes.
public struct VolumeServerPb_VolumeServerState: WireMessage {
    public var maintenance = false
    public var version: UInt32 = 0
    public var unknownFields: [UInt8] = []
    public init() {}
    public mutating func read(_ field: Int, from reader: inout WireReader) throws(WireError) {
        switch field {
        case 1: try reader.read(&maintenance)
        case 2: try reader.read(&version)
        default: reader.keep()
        }
    }
    public func write(to writer: inout WireWriter) {
        writer.write(1, maintenance)
        writer.write(2, version)
    }
}
