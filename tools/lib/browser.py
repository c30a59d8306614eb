"""A headless Chromium, driven through its DevTools pipe."""

import base64
import json
import os
import socket
import subprocess
import tempfile
from pathlib import Path
from typing import Any

TIMEOUT_SECONDS = 120


class Browser:
    """One tab. `errors` collects script exceptions and violations of the Content Security Policy."""

    def __init__(self, authority: Path | None = None, identity: Path | None = None, host: str = "") -> None:
        """Trusts the CA in `authority`, and presents the certificate in `identity`, a PKCS #12 file with an empty password.

        The name `host` leads to loopback, and then no other name is resolved.
        """
        self.profile = tempfile.TemporaryDirectory(ignore_cleanup_errors=True)
        if authority:
            self.import_certificates(authority, identity)
        self.pipe, theirs = socket.socketpair()
        self.pipe.settimeout(TIMEOUT_SECONDS)
        # Chromium's sandbox does not run as root, which the callers are inside their network namespace.
        flags = ["--headless", "--no-sandbox", "--disable-gpu", "--hide-scrollbars", "--no-proxy-server",
                 "--disable-background-networking", "--remote-debugging-pipe", f"--user-data-dir={self.profile.name}"]
        if host:
            flags.append(f"--host-resolver-rules=MAP {host} 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1")
        with theirs:
            # Chromium reads commands from descriptor 3, and responds on descriptor 4.
            self.process = subprocess.Popen(["sh", "-c", 'exec chromium "$@" 3<&0 4<&0', "sh", *flags, "about:blank"],
                                            stdin=theirs.fileno(), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                                            env={**os.environ, "HOME": self.profile.name})
        self.buffer, self.calls, self.loads = b"", 0, 0
        self.errors: list[object] = []
        self.session: dict[str, str] = {}
        target = self.call("Target.createTarget", url="about:blank")
        self.session = self.call("Target.attachToTarget", flatten=True, **target)
        for domain in ("Page", "Runtime", "Log"):
            self.call(f"{domain}.enable")

    def import_certificates(self, authority: Path, identity: Path | None) -> None:
        store, settings = Path(self.profile.name, ".pki/nssdb"), Path(self.profile.name, "Default")
        store.mkdir(parents=True)
        commands = [["certutil", "-N", "--empty-password"], ["certutil", "-A", "-n", "weed", "-t", "C,,", "-i", str(authority)]]
        if identity:
            commands.append(["pk12util", "-W", "", "-i", str(identity)])
        for command in commands:
            subprocess.run([*command, "-d", f"sql:{store}"], check=True, stdout=subprocess.DEVNULL)
        # A headless browser cannot ask which certificate to present.
        settings.mkdir()
        (settings / "Preferences").write_text(json.dumps(
            {"profile": {"content_settings": {"exceptions": {"auto_select_certificate": {"https://*,*": {"setting": {"filters": [{}]}}}}}}}))

    def close(self) -> None:
        self.pipe.close()
        self.process.terminate()
        self.process.wait(TIMEOUT_SECONDS)
        self.profile.cleanup()

    def receive(self) -> Any:
        while b"\0" not in self.buffer:
            if not (data := self.pipe.recv(1 << 20)):
                raise RuntimeError("Chromium has exited")
            self.buffer += data
        text, _, self.buffer = self.buffer.partition(b"\0")
        message = json.loads(text)
        event, details = message.get("method"), message.get("params", {})
        self.loads += event == "Page.loadEventFired"
        if event == "Runtime.exceptionThrown" or event == "Log.entryAdded" and details["entry"]["source"] == "security":
            self.errors.append(details)
        return message

    def call(self, method: str, **parameters: object) -> Any:
        self.calls += 1
        self.pipe.sendall(json.dumps({"id": self.calls, "method": method, "params": parameters, **self.session}).encode() + b"\0")
        while (message := self.receive()).get("id") != self.calls:
            pass
        if "error" in message or "exceptionDetails" in message["result"]:
            raise RuntimeError(f"{method} {parameters}: {message}")
        return message["result"]

    def evaluate(self, script: str) -> Any:
        return self.call("Runtime.evaluate", expression=script, returnByValue=True)["result"].get("value")

    def navigate(self, script: str) -> None:
        """Runs a script that leaves the page, and waits for the next page to load."""
        before = self.loads
        self.evaluate(script)
        while self.loads == before:
            self.receive()

    def open(self, url: str) -> None:
        self.navigate(f"location.href = {json.dumps(url)}")

    def follow(self, selector: str) -> None:
        """Clicks a link or a form's button."""
        self.navigate(f"document.querySelector({json.dumps(selector)}).click()")

    def resize(self, width: int, height: int) -> None:
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)

    def screenshot(self, path: Path) -> None:
        path.write_bytes(base64.b64decode(self.call("Page.captureScreenshot")["data"]))
