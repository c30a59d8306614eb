import Model
import Testing

@testable import Access

@Suite struct BucketMaskTests {
    @Test(arguments: [
        "\"Collection\":\"%\"", "/disk1/%_12.dat: no space", "collection=%&x=1", "?q=a%2C%",
        "is %.", "%",
    ])
    func noFormOfTheNameRemains(frame: String) throws {
        let bucket = try #require(BucketName("lay.offs-2027"))
        for collection in [bucket.dataCollection, bucket.namesCollection] {
            let mark = try #require(frame.lastIndex(of: "%"))
            let (before, after) = (frame[..<mark], frame[mark...].dropFirst())
            let hidden = PublicText.withoutBuckets(collection)
            #expect(
                PublicText.withoutBuckets(before + collection + after) == before + hidden + after)
            #expect(hidden.wholeMatch(of: /s3(names)?_hidden-[0-9a-f]+/) != nil)
        }
    }

    @Test func bucketsStayApart() {
        #expect(Set((0..<5000).map { PublicText.withoutBuckets("s3_bucket-\($0)") }).count == 5000)
    }

    @Test(arguments: [
        "SeaweedFS_s3_request_total 3", "s3_", "s3_-", "photos", "s3://photos", "s3names_",
    ])
    func otherTextsStay(text: String) { #expect(PublicText.withoutBuckets(text) == text) }
}
