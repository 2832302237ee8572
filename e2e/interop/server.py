"""Starts `letterlock server` with an in-memory store on a free loopback port. e2e/fuzz uses this module too."""

import errno
import json
import os
import random
import re
import socket
import subprocess
import tempfile
import time
from pathlib import Path

from letterlock.administration import Admin
from letterlock.channel import CertificateChannel
from letterlock.session import Session

ROOT = Path(__file__).resolve().parents[2]
PROGRAM = ROOT / "packages/cli/bin/letterlock"
START_SECONDS = 90
STOP_SECONDS = 30
PORTS = range(16_000, 30_000)

_port_locks: list[socket.socket] = []


class Server:
    """A running server and its two admins."""

    def __init__(self) -> None:
        self._folder = tempfile.TemporaryDirectory(prefix="letterlock-interop-")
        self.folder = Path(self._folder.name)
        self.admins = (Admin("alice"), Admin("bob"))
        port = _reserve_port()
        self.origin = f"https://127.0.0.1:{port}"
        self._log_path = self.folder / "server.log"
        with self._log_path.open("wb") as log:
            self._process = subprocess.Popen(
                [PROGRAM, "server", "--config", self._write_config(port)],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=subprocess.STDOUT,
                # The developer's own settings must not affect the test.
                env={name: value for name, value in os.environ.items() if not name.startswith("LETTERLOCK_")}
                | {"XDG_CONFIG_HOME": str(self.folder), "XDG_STATE_HOME": str(self.folder)},
            )
        try:
            self._wait()
        except BaseException:
            self.stop()
            raise

    @property
    def fingerprint(self) -> str:
        """The instance fingerprint that the server printed at startup, which clients pin."""
        return self._find_in_log("fingerprint")

    @property
    def boot(self) -> str:
        """The boot fingerprint that the server printed at startup, which admins compare."""
        return self._find_in_log("boot")

    def _find_in_log(self, name: str) -> str:
        found = re.search(rf"{name}\W+([A-Za-z0-9_-]{{43}})\b", self.log)
        if found is None:
            raise RuntimeError(f"the server printed no {name}:\n{self.log}")
        return found.group(1)

    @property
    def log(self) -> str:
        return self._log_path.read_text("utf-8", "replace")

    def stop(self) -> int:
        """Stops the server with SIGTERM, or kills it after a timeout, and returns its exit code."""
        if self._process.poll() is None:
            self._process.terminate()
            try:
                self._process.wait(STOP_SECONDS)
            except subprocess.TimeoutExpired:
                self._process.kill()
                self._process.wait()
        self._folder.cleanup()
        return self._process.returncode

    def _write_config(self, port: int) -> Path:
        paths = []
        for admin in self.admins:
            path = self.folder / f"{admin.name}.pem"
            path.write_bytes(admin.certificate())
            paths.append(str(path))
        config = {
            "trustDomain": "interop.test",
            "store": {"memory": {}},
            "listen": {"direct": f"127.0.0.1:{port}", "health": "none"},
            "init": {"certificates": paths},
        }
        # JSON is valid YAML.
        path = self.folder / "server.yaml"
        path.write_text(json.dumps(config), "utf-8")
        return path

    def _wait(self) -> None:
        deadline = time.monotonic() + START_SECONDS
        while True:
            try:
                with Session(CertificateChannel(self.origin, None), None, None) as session:
                    if session.state == "unsealed":
                        return
            except OSError:
                pass
            if self._process.poll() is not None or time.monotonic() > deadline:
                raise RuntimeError(f"the server did not start:\n{self.log}")
            time.sleep(0.05)


def _reserve_port() -> int:
    """Reserves a TCP port until this process exits. packages/server/src/testing/ports.ts explains the method."""
    for port in random.sample(PORTS, len(PORTS)):
        lock = socket.socket(type=socket.SOCK_DGRAM)
        try:
            lock.bind(("127.0.0.1", port))
            with socket.socket() as probe:
                probe.bind(("127.0.0.1", port))
        except OSError as error:
            lock.close()
            if error.errno != errno.EADDRINUSE:
                raise
        else:
            _port_locks.append(lock)
            return port
    raise RuntimeError("Cannot reserve a port: every port in the range is reserved or in use")
