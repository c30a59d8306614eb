extension ClauseTests {
    /// Section, demand, file, lines of the request, status, lines of the answer; what is indented goes on.
    static let table = #"""
        5.3 | lines of a list are one list | small | If-None-Match: "x" & If-None-Match: {plain} |
            304
        5.6.7 | dates of today are read | small | If-Modified-Since: Tue, 13 May 2014 16:53:20 GMT |
            304
        5.6.7 | dates of RFC 850 are read | small | If-Modified-Since: Tuesday, 13-May-14 16:53:20
            GMT | 304
        5.6.7 | dates of C are read | small | If-Modified-Since: Tue May 13 16:53:20 2014 | 304
        8.8.2.1 | nothing is younger than its answer | future | | 200
        8.8.3.2 | If-None-Match compares weakly | small | If-None-Match: W/{plain} | 304
        8.8.3.2 | If-Match compares strongly | small | If-Match: W/{plain} | 412
        13.1.1 | an equal tag is a match | small | If-Match: "x", {plain} | 200
        13.1.1 | a star matches what is there | small | If-Match: * | 200
        13.1.1 | no equal tag: not done | small | If-Match: "x" | 412
        13.1.2 | an equal tag: not modified | small | If-None-Match: {plain} | 304
        13.1.2 | a star: not modified | small | If-None-Match: * | 304
        13.1.2 | no equal tag: the file | small | If-None-Match: "x" | 200
        13.1.2 | a tag may hold a comma | small | If-None-Match: "a,b", {plain} | 304
        13.1.3 | not looked at beside If-None-Match | small | If-None-Match: "x" &
            If-Modified-Since: Tue, 13 May 2014 16:53:20 GMT | 200
        13.1.3 | what is no date is ignored | small | If-Modified-Since: yesterday | 200
        13.1.3 | modified since | small | If-Modified-Since: Tue, 13 May 2014 16:53:19 GMT | 200
        13.1.4 | not modified since | small | If-Unmodified-Since: Tue, 13 May 2014 16:53:20 GMT |
            200
        13.1.4 | modified since: not done | small | If-Unmodified-Since: Tue, 13 May 2014 16:53:19
            GMT | 412
        13.1.4 | not looked at beside If-Match | small | If-Match: {plain} & If-Unmodified-Since:
            Tue, 13 May 2014 16:53:19 GMT | 200
        13.1.4 | what is no date is ignored | small | If-Unmodified-Since: x | 200
        13.2.1 | no condition counts without a file | missing | If-Match: * & If-None-Match: * | 404
        13.2.2 | If-Match comes first | small | If-Match: "x" & If-None-Match: {plain} | 412
        13.2.2 | conditions come before Range | small | If-None-Match: {plain} & Range: bytes=0-1 |
            304
        15.4.5 | 304 has what guides caches | small | If-None-Match: {plain} | 304 | Etag: {plain} &
            Cache-Control: max-age=60 & Expires: Thu, 01 Jan 2099 00:00:00 GMT & Content-Location:
            /a & -Content-Language & -Content-Type & -Content-Length
        15.4.5 | also for an empty file | empty | If-None-Match: {plain} | 304 | Etag: {plain}

        13.1.5 | an equal tag: the part | small | Range: bytes=6- & If-Range: {plain} | 206
        13.1.5 | another tag: the whole | small | Range: bytes=6- & If-Range: "x" | 200
        13.1.5 | a weak tag: the whole | small | Range: bytes=6- & If-Range: W/{plain} | 200
        13.1.5 | the very date: the part | small | Range: bytes=6- & If-Range: Tue, 13 May 2014
            16:53:20 GMT | 206
        13.1.5 | a later date: the whole | small | Range: bytes=6- & If-Range: Tue, 13 May 2014
            16:53:21 GMT | 200
        13.1.5 | nothing without Range | small | If-Range: {plain} | 200
        13.1.5 | a false one saves from 416 | small | Range: bytes=99- & If-Range: "x" | 200
        14.1 | units count in any case | small | Range: BYTES=0-4 | 206 | Content-Range: bytes
            0-4/11
        14.1.1 | last before first is invalid | small | Range: bytes=5-2 | 416 | Content-Range:
            bytes */11
        14.1.2 | positions count from 0 and include the last | small | Range: bytes=0-0 | 206 |
            Content-Range: bytes 0-0/11 & Content-Length: 1
        14.1.2 | a last position behind the end is the end | small | Range: bytes=6-99 | 206 |
            Content-Range: bytes 6-10/11
        14.1.2 | numbers may be larger than any integer | small | Range:
            bytes=6-99999999999999999999999 | 206 | Content-Range: bytes 6-10/11
        14.1.2 | the last bytes | small | Range: bytes=-5 | 206 | Content-Range: bytes 6-10/11
        14.1.2 | more than all of the last bytes | small | Range: bytes=-99 | 206 | Content-Range:
            bytes 0-10/11
        14.1.2 | none of the last bytes | small | Range: bytes=-0 | 416 | Content-Range: bytes */11
        14.1.2 | one part that there is suffices | small | Range: bytes=99-, 0-1 | 206 |
            Content-Range: bytes 0-1/11
        14.1.2 | the last bytes of nothing | empty | Range: bytes=-5 | 200
        14.1.2 | the first byte of nothing | empty | Range: bytes=0- | 416 | Content-Range: bytes
            */0
        14.2 | unknown units are ignored | small | Range: lines=1-2 | 200
        14.2 | too much in parts is ignored | small | Range: bytes=0-9,0-9,0-9 | 200
        14.3 | parts are offered | large | | 200 | Accept-Ranges: bytes
        14.4 | several parts say it one by one | large | Range: bytes=0-9,-9 | 206 | -Content-Range
        15.3.7 | 206 has what a 200 has | small | Range: bytes=0-1 | 206 | Etag: {plain} &
            Last-Modified: Tue, 13 May 2014 16:53:20 GMT & Cache-Control: max-age=60 & Expires: Thu,
            01 Jan 2099 00:00:00 GMT & Content-Location: /a & Content-Type: text/plain &
            Content-Language: en
        15.3.7 | a type that is guessed, too | page | Range: bytes=6-10 | 206 | Content-Type:
            text/html; charset=utf-8
        15.5.17 | 416 tells the length | large | Range: bytes=300000- | 416 | Content-Range: bytes
            */300000

        8.4 | what a writer has coded is told | coded | | 200 | Content-Encoding: br
        8.4.1 | x-gzip is gzip, in any case | long | Accept-Encoding: gzip | 200 | Content-Encoding:
            gzip
        12.5.3 | who says nothing gets plain bytes | text | | 200 | Etag: {plain}
        12.5.3 | who takes gzip gets it | text | Accept-Encoding: br, GZIP | 200 | Etag: {packed}
        12.5.3 | x-gzip is gzip | text | Accept-Encoding: x-gzip | 200 | Etag: {packed}
        12.5.3 | an empty list is none but plain | text | Accept-Encoding: | 200 | Etag: {plain}
        12.5.3 | plain refused by name | text | Accept-Encoding: identity;q=0, * | 200 | Etag:
            {packed}
        12.5.3 | all refused: plain | text | Accept-Encoding: *;q=0 | 200 | Etag: {plain}
        12.4.2 | a weight of 0 is a no | text | Accept-Encoding: gzip;q=0 | 200 | Etag: {plain}
        12.4.2 | 0.000 is 0 | text | Accept-Encoding: gzip ; q=0.000, * | 200 | Etag: {plain}
        12.4.2 | the larger weight wins | text | Accept-Encoding: gzip;q=0.3, identity;q=0.7 | 200 |
            Etag: {plain}
        12.5.5 | what was looked at is told | text | Range: bytes=0-1 | 206 | Vary: Accept-Encoding
        13.1.5 | a part of the form that the tag names | text | Accept-Encoding: gzip & Range:
            bytes=5- & If-Range: {plain} | 206 | Etag: {plain} & Content-Range: bytes 5-5999/6000
        13.1.5 | a part of the packed form | text | Accept-Encoding: gzip & Range: bytes=0-1 &
            If-Range: {packed} | 206 | Etag: {packed}
        13.1.5 | no part of a form that is not taken | text | Range: bytes=0-1 & If-Range: {packed}
            | 200 | Etag: {plain}
        13.1.5 | nor of one that is refused | text | Accept-Encoding: gzip, identity;q=0 & Range:
            bytes=0-1 & If-Range: {plain} | 200 | Etag: {packed}
        14.1.2 | parts of what is unpacked piece by piece | long | Range: bytes=-3 | 206 |
            Content-Range: bytes 1889997-1889999/1890000

        9111 3 | a page of any site may be shown what was kept for none | small | | 200 |
            Access-Control-Allow-Origin: *
        9111 4.1 | 304 varies as 200 does | text | If-None-Match: {plain} | 304 | Vary:
            Accept-Encoding & Etag: {plain}
        9111 4.3.1 | a cache names all it has | text | Accept-Encoding: gzip & If-None-Match:
            {plain}, {packed} | 304 | Etag: {packed}
        9111 4.3.1 | and hears which is meant | text | If-None-Match: {plain}, {packed} | 304 |
            Etag: {plain}
        9111 4.3.2 | the plain form is still good | text | Accept-Encoding: gzip & If-None-Match:
            {plain} | 304 | Etag: {plain}
        9111 4.3.2 | the packed form is none for others | text | If-None-Match: {packed} | 200 |
            Etag: {plain}
        9111 4.3.4 | what is stored stays up to date | text | If-None-Match: {plain} | 304 |
            Cache-Control: max-age=60
        9111 4.2.1 | the writer says how long | small | | 200 | Cache-Control: max-age=60
        """#
}
