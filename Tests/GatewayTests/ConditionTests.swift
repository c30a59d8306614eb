import BucketMessages
import S3Client
import Testing

@testable import Gateway

/// Ranges and conditions, by the rules of RFC 9110 and of S3.
@Suite struct ConditionTests {
    @Test(
        arguments: [
            ("0-0", 0..<1), ("2-5", 2..<6), ("2-9", 2..<10), ("2-99", 2..<10), ("9-", 9..<10),
            ("-3", 7..<10),
            ("-99", 0..<10), ("0-18446744073709551615", 0..<10),
        ] as [(String, Range<UInt64>)])
    func aRangeOfTenBytes(text: String, expected: Range<UInt64>) throws {
        #expect(try RangeRequest("bytes=\(text)")?.resolve(in: 10) == expected)
    }

    @Test(
        arguments: [("10-", 10), ("10-20", 10), ("-0", 10), ("0-", 0), ("-1", 0)]
            as [(String, UInt64)])
    func aRangeBeyondTheObjectGetsItsSize(text: String, size: UInt64) {
        let error = #expect(throws: S3Error.self) {
            try RangeRequest("bytes=\(text)")?.resolve(in: size)
        }
        #expect(error?.status == 416 && error?.code.name == "InvalidRange")
        #expect(error?.headers == [ObjectHeader("Content-Range", "bytes */\(size)")])
    }

    @Test(arguments: [
        "", "bytes=", "bytes=-", "bytes=5-2", "bytes=a-b", "bytes=0-1,3-4", "items=0-1", "bytes=1",
    ])
    func aMalformedRangeIsIgnored(text: String) { #expect(RangeRequest(text) == nil) }

    private static let before = "Thu, 23 May 2013 23:59:59 GMT"
    private static let then = "Fri, 24 May 2013 00:00:00 GMT"

    /// An object with the ETag `ab`, stored half a second after ``then``.
    private var record: NameRecord {
        var record = NameRecord(.object, tag: 1, modified: UInt64(AWSExample.second) * 1000 + 500)
        record.etag = ETag(md5: [0xab])
        return record
    }

    @Test(
        arguments: [
            ([], 200), ([#"If-Match: "ab""#], 200), (["If-Match: ab"], 200), (["If-Match: *"], 200),
            ([#"If-Match: "cd", "ab""#], 200), ([#"If-Match: "cd""#], 412),
            ([#"If-Match: "ab-1""#], 412),
            ([#"If-None-Match: "ab""#], 304), ([#"If-None-Match: W/"ab""#], 304),
            (["If-None-Match: *"], 304),
            ([#"If-None-Match: "cd""#], 200), (["If-Modified-Since: \(before)"], 200),
            (["If-Modified-Since: \(then)"], 304), (["If-Modified-Since: yesterday"], 200),
            (["If-Unmodified-Since: \(before)"], 412), (["If-Unmodified-Since: \(then)"], 200),
            // An ETag takes precedence over a date, and a failure over 304.
            (["If-Match: ab", "If-Unmodified-Since: \(before)"], 200),
            (["If-None-Match: ab", "If-Modified-Since: \(before)"], 304),
            (["If-None-Match: cd", "If-Modified-Since: \(then)"], 200),
            (["If-Match: cd", "If-None-Match: ab"], 412),
        ] as [([String], Int)])
    func aGetAndTheSourceOfACopy(headers: [String], status: Int) throws {
        let conditions = Conditions(try .parsing("GET /pics/a", headers))
        if status == 412 {
            #expect(refusal { try conditions.isModified(record) } == .preconditionFailed)
        } else {
            #expect(try conditions.isModified(record) == (status == 200))
        }
        let prefix = "x-amz-copy-source-"
        let copy = try S3Call.parsing("PUT /pics/b", headers.map { prefix + $0 })
        // A get may ignore an invalid date, whereas a copy would then change what it must not.
        let expected: S3ErrorCode? =
            headers == ["If-Modified-Since: yesterday"]
            ? .invalidArgument : status == 200 ? nil : .preconditionFailed
        #expect(refusal { try Conditions(ofSource: copy).require(record) } == expected)
    }

    @Test(
        arguments: [
            ("If-None-Match: *", .preconditionFailed, nil), ("If-None-Match: cd", nil, nil),
            ("If-Match: ab", nil, .noSuchKey), ("If-Match: cd", .preconditionFailed, .noSuchKey),
            ("If-Match: *", nil, .noSuchKey), ("If-Match: ", nil, nil),
            (#"If-Match: W/"ab""#, .preconditionFailed, .noSuchKey),
            ("If-Modified-Since: \(then)", nil, nil),
            ("If-Unmodified-Since: yesterday", .invalidArgument, .invalidArgument),
            ("x-amz-if-match-size: 0", nil, nil),
            ("x-amz-if-match-size: 1", .preconditionFailed, nil),
            ("x-amz-if-match-size: -1", .invalidArgument, .invalidArgument),
            ("x-amz-if-match-last-modified-time: \(then)", nil, nil),
            ("x-amz-if-match-last-modified-time: \(before)", .preconditionFailed, nil),
        ] as [(String, S3ErrorCode?, S3ErrorCode?)])
    func aChange(header: String, overObject: S3ErrorCode?, overNothing: S3ErrorCode?) throws {
        let call = try S3Call.parsing("DELETE /pics/a", [header])
        #expect(refusal { try Conditions(ofChange: call).require(record) } == overObject)
        #expect(refusal { try Conditions(ofChange: call).require(nil) } == overNothing)
    }

    @Test(
        arguments: [
            ("", nil), (#"<VersionId>null</VersionId><ETag>"ab"</ETag><Size>0</Size>"#, nil),
            ("<ETag>ab</ETag><Size>1</Size>", .preconditionFailed),
            ("<ETag>cd</ETag><Size>0</Size>", .preconditionFailed),
            ("<LastModifiedTime>\(then)</LastModifiedTime>", nil),
            ("<LastModifiedTime>2013-05-24T00:00:00.000Z</LastModifiedTime>", nil),
            ("<ETag>ab</ETag><LastModifiedTime>\(before)</LastModifiedTime>", .preconditionFailed),
            ("<LastModifiedTime>today</LastModifiedTime>", .invalidArgument),
            ("<Size/>", .invalidArgument), ("<Size>0</Size><Size>1</Size>", .malformedXML),
            ("<Colour>red</Colour>", .notImplemented),
        ] as [(String, S3ErrorCode?)])
    func anEntryOfABatchDelete(elements: String, expected: S3ErrorCode?) throws {
        let entry = try XMLTree(
            Array("<Object><Key>a</Key>\(elements)</Object>".utf8), root: "Object")
        #expect(refusal { try Conditions(ofEntry: entry).require(record) } == expected)
    }
}
