package import Model
import ReplicaControl

extension VolumePlace {
    /// The address of the server that has the volume, or `nil` if it cannot be parsed.
    package var address: PeerAddress? {
        PeerAddress(advertised: url, grpcPort: grpcPort)
    }
}
