import RPC
import WireMessages

extension MasterCore {
    /// Bytes of the largest assign answered at once.
    private static let assignBytes = 64 << 10
    /// Bytes of the largest look-up answered at once: some hundred ids.
    private static let lookupBytes = 8 << 10

    /// The calls most requests of clients begin with, answered without a task for each.
    ///
    /// Only what `MasterRPC` would answer with success and without waiting is answered.
    var fastPath: FastPath {
        var path = FastPath()
        path.add(MasterPb_Seaweed.assign, requestBytes: MasterCore.assignBytes) { request, caller in
            guard let assignRequest = try? self.assignRequest(request) else { return nil }
            return self.assignNow(assignRequest).map {
                self.addingToken(to: .init($0), for: caller)
            }
        }
        path.add(MasterPb_Seaweed.lookupVolume, requestBytes: MasterCore.lookupBytes) {
            self.isLeading ? self.addingTokens(to: self.locations($0), of: $0, for: $1) : nil
        }
        return path
    }
}
