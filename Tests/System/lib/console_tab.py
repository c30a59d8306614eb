"""A tab of Chromium that uses the web console as a person would, by its labels."""

import json
import time
from pathlib import Path
from typing import Any

from browser import TIMEOUT_SECONDS, Browser
from cells import Fault, check

# Browsers trust loopback addresses as they do HTTPS, but not a name that leads there.
HOST = "files.test"
KEY_CODES = {"Tab": 9, "Enter": 13, "Escape": 27, " ": 32}


class ConsoleTab(Browser):
    def __init__(self, authority: Path | None = None) -> None:
        super().__init__(authority, host=HOST)
        self.resize(1280, 800)
        self.call("Emulation.setFocusEmulationEnabled", enabled=True)

    def wait(self, script: str) -> Any:
        """Returns the first true value of a script. Uploads may take longer than the limit, as long as they advance."""
        deadline, pause, progress = time.monotonic() + TIMEOUT_SECONDS, 0.01, ""
        while time.monotonic() < deadline:
            check(not self.errors, f"the page has errors: {self.errors}")
            if value := self.evaluate(script):
                return value
            if progress != (progress := self.text("#transfers small")):
                deadline = time.monotonic() + TIMEOUT_SECONDS
            time.sleep(pause := min(pause * 1.3, 0.25))
        raise Fault(f"waited for {script}; the page has {self.text('body')[:1500]!r}")

    def text(self, selector: str) -> str:
        return str(self.evaluate(f"document.querySelector({json.dumps(selector)})?.innerText ?? ''"))

    def sees(self, text: str, selector: str = "main:not([aria-busy])") -> None:
        self.wait(f"document.querySelector({json.dumps(selector)})?.innerText.includes({json.dumps(text)})")

    def settle(self) -> None:
        """Waits for the view of the present address."""
        self.call("Runtime.evaluate", expression="new Promise(done => requestAnimationFrame(() => setTimeout(done)))", awaitPromise=True)
        self.wait("document.querySelector('main:not([aria-busy], :empty)') !== null")

    def go(self, fragment: str) -> None:
        self.evaluate(f"location.hash = {json.dumps(fragment)}")
        self.settle()

    def click(self, label: str) -> None:
        """Clicks the control with a label, in the dialog if one is open."""
        self.wait(f"""(() => {{
            const control = [...(document.querySelector('dialog') ?? document).querySelectorAll('a, button, input')].find(one =>
                one.checkVisibility() && !one.disabled && (one.ariaLabel ?? (one.querySelector('b, bdi') ?? one).textContent) === {json.dumps(label)});
            control?.click();
            return Boolean(control);
        }})()""")
        self.settle()

    def press(self, key: str) -> None:
        for kind in "keyDown", "keyUp":
            self.call("Input.dispatchKeyEvent", type=kind, key=key, windowsVirtualKeyCode=KEY_CODES[key], text={"Enter": "\r", " ": " "}.get(key, ""))

    def enter(self, selector: str, text: str, key: str = "Enter") -> None:
        """Replaces the text of a field, and presses a key."""
        self.wait(f"(field => field && !field.focus() && !field.select())(document.querySelector({json.dumps(selector)}))")
        self.call("Input.insertText", text=text)
        self.press(key)
        self.settle()

    def sign_in(self, key: str, secret: str = "") -> None:
        self.enter("#access-key", key, "Tab")
        self.enter("#secret-key", secret or f"{key}-secret")
        self.wait("document.querySelector('#sign-in :disabled') === null")

    def drag(self, *paths: Path, drops: bool = True) -> None:
        data = {"items": [], "files": list(map(str, paths)), "dragOperationsMask": 1}
        for kind in ["dragEnter", "dragOver", "drop"][:3 if drops else 2]:
            self.call("Input.dispatchDragEvent", type=kind, x=200, y=300, data=data)

    def choose(self, selector: str, *paths: Path) -> None:
        """Does what the dialog of a file field would."""
        field = self.call("Runtime.evaluate", expression=f"document.querySelector({json.dumps(selector)})")["result"]
        self.call("DOM.setFileInputFiles", objectId=field["objectId"], files=list(map(str, paths)))

    def names(self) -> list[str]:
        return list(self.evaluate("[...document.querySelectorAll('.entries bdi')].map(name => name.textContent)"))

    def throttle(self, bytes_per_second: int = -1, is_offline: bool = False) -> None:
        self.call("Network.enable")
        self.call("Network.emulateNetworkConditions", offline=is_offline, latency=0, downloadThroughput=-1, uploadThroughput=bytes_per_second)
