"""nginx serving static files, as a reference for reads."""

import os
import resource
import shutil
import subprocess
import sys
import time
from pathlib import Path

from cluster import free_port, is_answering
from processes import children, processor_seconds

START_SECONDS = 10
# nginx is cheapest when it copies small files and passes large ones to sendfile.
SENDFILE_BYTES = 64 << 10


class Nginx:
    """One worker per core, with cached file descriptors and no access log."""

    name = "nginx"

    def __init__(self, base: str) -> None:
        self.dir, self.port = Path(base, self.name).resolve(), free_port()
        self.volume = f"127.0.0.1:{self.port}"
        self.program = shutil.which("nginx") or "/usr/sbin/nginx"
        self.version = subprocess.run([self.program, "-v"], capture_output=True, text=True).stderr.partition("/")[2].strip()
        self.process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        self.dir.mkdir(parents=True, exist_ok=True)
        descriptors = min(resource.getrlimit(resource.RLIMIT_NOFILE)[1], 1 << 20)
        temporary = " ".join(f"{kind}_temp_path temporary;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (self.dir / "nginx.conf").write_text(f"""
            {"user root;" if os.geteuid() == 0 else ""}
            daemon off; pid nginx.pid; worker_processes auto; worker_rlimit_nofile {descriptors};
            events {{}}
            http {{
                {temporary}
                access_log off; keepalive_requests 100000000;
                open_file_cache max={descriptors - 256} inactive=1h; open_file_cache_valid 1h;
                server {{
                    listen {self.volume} reuseport; root .;
                    location /large/ {{ sendfile on; tcp_nopush on; }}
                }}
            }}
            error_log stderr;""")
        self.process = subprocess.Popen([self.program, "-p", str(self.dir), "-c", "nginx.conf", "-e", "stderr"])
        end = time.monotonic() + START_SECONDS
        while not is_answering(self.port):
            if self.process.poll() is not None or time.monotonic() > end:
                sys.exit("nginx does not start; see its messages above")
            time.sleep(0.05)

    def store(self, count: int, size: int) -> list[str]:
        """Writes random files and returns their URL paths."""
        folder = "large" if size >= SENDFILE_BYTES else "small"
        (self.dir / folder).mkdir(exist_ok=True)
        paths = [f"/{folder}/{size}-{number}" for number in range(count)]
        for path in paths:
            (self.dir / path[1:]).write_bytes(os.urandom(size))
        return paths

    def cpu_seconds(self) -> float:
        return sum(map(processor_seconds, children(self.process.pid))) if self.process else 0

    def stop(self) -> None:
        if self.process:
            self.process.terminate()
            self.process.wait()
        shutil.rmtree(self.dir, ignore_errors=True)
