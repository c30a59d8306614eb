import Testing

@Suite struct ExportFlagsTests {
    @Test(arguments: [
        ("-o=a.tar.gz", "must end in .tar"), ("-newer=2026-02-30T00:00:00", "is not a time"),
        ("-fileNameFormat={{.Size}}", "its fields are"), ("-fileNameFormat={{.Id", "is invalid"),
        ("-limit=-1", "-limit must be"), ("-node=a:1", "requires -master"),
        ("-master=a:1", "either -master or -dir"), ("-newer=2026-02-28T00:00:00", "accepted"),
    ])
    func `wrong flags are explained`(flag: String, message: String) {
        #expect(Line.message(["export", "-dir=.", flag]).contains(message))
    }
}
