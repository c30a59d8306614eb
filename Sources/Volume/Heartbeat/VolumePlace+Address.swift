package import Model
import ReplicaControl

extension VolumePlace {
    package var address: PeerAddress? {
        PeerAddress(advertised: url, grpcPort: grpcPort)
    }
}
