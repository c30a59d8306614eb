import RPC
import WireMessages

extension MasterCore {
    /// The maximum size of an assign request on the fast path.
    private static let assignBytes = 64 << 10
    /// The maximum size of a lookup request on the fast path, enough for a few hundred ids.
    private static let lookupBytes = 8 << 10

    /// The handlers that serve assigns and lookups without starting a task per call.
    ///
    /// A call that would fail or have to wait falls back to `MasterRPC`.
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
