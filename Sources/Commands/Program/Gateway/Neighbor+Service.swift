import BucketMessages
import Gateway
import Volume

extension Neighbor {
    /// Creates a gateway's link to the volume server of its own process.
    convenience init(_ service: VolumeService) {
        let buckets = service.buckets
        self.init(
            url: service.url,
            perform: { request, loop throws(BucketError) in
                try await buckets.perform(request, on: loop)
            },
            answerAtOnce: { buckets.answerAtOnce($0) },
            reasonToGiveUp: { service.reasonToGiveUp(after: $0) })
    }
}
