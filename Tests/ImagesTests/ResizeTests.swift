import Testing

@testable import Images

@Suite struct ResizeTests {
    private func parse(_ query: String) -> Resize? {
        Resize(
            query.split(separator: "&").map {
                let parts = $0.split(separator: "=", omittingEmptySubsequences: false)
                return (String(parts[0]), String(parts[1]))
            })
    }

    @Test(
        "parameters that change no image are no request",
        arguments: [
            "dl=true", "mode=fit", "width=0", "width=-3&height=", "height=1.5", "crop_x2=10",
            "crop_x1=-1&crop_x2=5&crop_y2=5", "crop_x1=5&crop_x2=5&crop_y2=5", "width=x&width=9",
        ])
    func noRequest(query: String) { #expect(parse(query) == nil) }

    @Test("requests with one meaning are equal, and so share a cache entry")
    func normalized() {
        #expect(parse("width=9&height=-1&mode=fill&crop_x2=4") == parse("width=9"))
        #expect(parse("width=9&height=8&mode=FIT") == parse("height=8&width=9"))
        #expect(parse("width=9&height=8&mode=fit") != parse("height=8&width=9"))
    }

    @Test(
        "the result for a source of 600 x 450",
        arguments: [
            ("width=150", "150 x 113"), ("height=100", "133 x 100"), ("height=50", "67 x 50"),
            ("width=150&mode=fit", "150 x 113"), ("height=50&mode=fill", "67 x 50"),
            ("width=90&height=30", "90 x 30"), ("width=90&height=90", "90 x 90 filled"),
            ("width=90&height=30&mode=fill", "90 x 30 filled"),
            ("width=150&height=150&mode=fit", "150 x 112"),
            ("width=99999999999&height=50&mode=fit", "66 x 50"),
            ("width=1&height=9&mode=fit", "1 x 1"), ("width=900&height=10", "900 x 10"),
            ("width=600", "stored"), ("width=700&height=450&mode=fill", "stored"),
            ("crop_x2=601&crop_y2=9", "stored"), ("crop_x2=9&crop_y2=451&width=60", "60 x 45"),
            ("crop_x1=100&crop_x2=600&crop_y2=450", "500 x 450 cropped"),
            ("crop_x2=200&crop_y2=100&width=300", "200 x 100 cropped"),
            ("crop_x2=200&crop_y2=100&height=10", "20 x 10 cropped"),
        ])
    func plans(query: String, expected: String) throws {
        let plan = try #require(parse(query)).plan(for: ImageSize(width: 600, height: 450))
        let text = plan.map {
            "\($0.size)" + ($0.fills ? " filled" : "") + ($0.crop == nil ? "" : " cropped")
        }
        #expect((text ?? "stored") == expected)
    }

    @Test(
        "a request that may not enlarge keeps its shape within a source of 600 x 450",
        arguments: [
            ("width=599&height=13000", "20 x 450"), ("width=900&height=10", "600 x 6"),
            ("width=500&height=500", "450 x 450"), ("width=90&height=30", "90 x 30"),
            ("crop_x2=200&crop_y2=100&width=150&height=300", "50 x 100"),
            ("width=1&height=2000000000", "1 x 450"),
        ])
    func withoutEnlarging(query: String, expected: String) throws {
        var resize = try #require(parse(query))
        resize.mayEnlarge = false
        let request = WorkerRequest(task: .resize(resize, .png), length: 1)
        #expect(WorkerRequest(request.encoded) == request)
        #expect(resize.plan(for: ImageSize(width: 600, height: 450))?.size.description == expected)
    }

    @Test("the largest numbers do not overflow")
    func extremes() throws {
        let most = Int(Int32.max)
        let resize = try #require(parse("width=\(Int.max)&height=\(most - 1)"))
        let plan = resize.plan(for: ImageSize(width: most, height: most))
        #expect(plan?.size.pixels == most * (most - 1))
    }

    @Test("a worker reads the task that the server wrote")
    func requests() throws {
        let resize = try #require(
            parse("width=1&height=2&mode=fill&crop_x1=3&crop_y1=4&crop_x2=5&crop_y2=6"))
        for task in [ImageTask.resize(resize, .webp), .resize(resize, .jpeg), .fixOrientation] {
            let request = WorkerRequest(task: task, length: 77)
            #expect(WorkerRequest(request.encoded) == request)
        }
    }
}
