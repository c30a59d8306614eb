import Model
import Testing

@Suite struct CollectionKindTests {
    @Test(arguments: [
        "", "pics", "s3_", "s3_ab", "s3_Pics", "S3_pics", "s3_pics_1", "s3names_pics",
    ])
    func aNameThatNoBucketHasIsAnOrdinaryCollection(name: String) {
        #expect(CollectionKind(name) == .files)
    }

    @Test func aBucketsDataBringsItsNamesAlong() throws {
        let bucket = try #require(BucketName("pics"))
        let data = CollectionKind("s3_pics")
        #expect(data == .bucketData(bucket))
        let names = CollectionKind(try #require(data.companion))
        #expect(names == .bucketNames(bucket) && names.companion == nil)
    }
}
