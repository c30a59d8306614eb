import Master
import Pages

/// The reason why the page of a volume or file cannot be shown.
struct PageFailure: Error {
    let status: Int
    let title: String
    let explanation: String

    init(_ status: Int, _ title: String, _ explanation: String) {
        self.status = status
        self.title = title
        self.explanation = explanation
    }

    func html(_ core: MasterCore) -> HTML {
        var page = StatusPage.frame(core, verdict: title)
        page.summary = "<p>\(explanation)</p>\(StatusPage.navigation(core))"
        page.isFailure = true
        page.refreshes = false
        return page.html
    }
}
