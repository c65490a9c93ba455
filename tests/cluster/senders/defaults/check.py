"""Real senders with their default settings log to a Skald with its default limits. Every line must come back once.

`cargo xtask default-senders` installs them and runs this. Half of each sender's lines are equal.
"""

import argparse
import json
import os
import re
import socket
import subprocess
import sys
import tempfile
import time
import urllib.parse
import urllib.request
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent
LINES = 600
TIMEOUT_SECONDS = 90
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))

ELASTICSEARCH = 'type="omelasticsearch" server="{url}"'
FORWARD = 'type="omfwd" target="127.0.0.1" port="{port}"'
RSYSLOG = {
    "rsyslog-elasticsearch": ELASTICSEARCH,
    "rsyslog-bulk": ELASTICSEARCH + ' bulkmode="on"',
    "rsyslog-udp": FORWARD,
    "rsyslog-tcp": FORWARD + ' protocol="tcp"',
}
SYSLOG_NG = {
    "syslog-ng-elasticsearch": 'elasticsearch-http(url("{url}/_bulk") index("shop") type(""))',
    "syslog-ng-network": 'network("127.0.0.1" port({port}))',
    "syslog-ng-syslog": 'syslog("127.0.0.1" port({port}))',
}
WINSTON = ["winston-elasticsearch", "winston-syslog-udp", "winston-syslog-tcp"]
NODE = [*WINSTON, "pino-elasticsearch", "node-index", "node-bulk"]
PYTHON = ["python-index", "python-bulk"]


@dataclass
class Server:
    push_url: str
    query_url: str
    syslog_port: int

    def is_ready(self) -> bool:
        with suppress(OSError), HTTP.open(f"{self.push_url}/ready", timeout=TIMEOUT_SECONDS):
            return True
        return False

    def messages(self, sender: str) -> Counter[str]:
        """The first message of `sender` in each row, so that messages that share a row count as lost."""
        query = urllib.parse.urlencode({"query": f'{{service_name=~".+"}} |= "{sender} says"', "limit": 5000})
        with HTTP.open(f"{self.query_url}/loki/api/v1/query_range?{query}", timeout=TIMEOUT_SECONDS) as response:
            streams = json.load(response)["data"]["result"]
        return Counter(re.findall(rf"{sender} says \w+", row[1])[0] for stream in streams for row in stream["values"])


def until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not condition() and time.monotonic() < deadline:
        time.sleep(0.3)


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return int(listener.getsockname()[1])


@contextmanager
def running(command: Sequence[str | Path], folder: Path, **variables: str) -> Iterator[subprocess.Popen[bytes]]:
    """Runs `command` without the machine's proxies and settings, on the file `input` of `folder`."""
    environment = {"PATH": os.environ["PATH"] + ":/usr/sbin", "TZ": "UTC", **variables}
    (folder / "input").touch()
    with (
        (folder / "input").open() as lines,
        subprocess.Popen(command, cwd=folder, env=environment, stdin=lines) as process,
    ):
        try:
            yield process
        finally:
            process.kill()


@contextmanager
def skald(program: Path, folder: Path) -> Iterator[Server]:
    http_port = free_port()
    server = Server(f"http://127.0.0.1:{http_port}", f"http://127.0.0.1:{http_port}", free_port())
    address = f"127.0.0.1:{server.syslog_port}"
    config = {
        "auth_enabled": False,
        "common": {"path_prefix": str(folder)},
        "server": {
            "http_listen_address": "127.0.0.1",
            "http_listen_port": http_port,
            "grpc_listen_port": free_port(),
            "log_level": "warn",
        },
        "memberlist": {"bind_port": free_port()},
        "ingester": {"wal": {"disk_full_threshold": 1}},
        "syslog": {"listeners": [{"listen_address": address, "listen_protocol": kind} for kind in ("tcp", "udp")]},
    }
    (folder / "skald.yaml").write_text(json.dumps(config))
    with running([program, "-config.file=skald.yaml"], folder):
        until(server.is_ready)
        yield server


def rsyslog(action: str, debian: Path, folder: Path) -> list[str | Path]:
    (folder / "conf").write_text(f"""
        global(workDirectory="{folder}")
        module(load="imfile")
        module(load="{next(debian.rglob("omelasticsearch.so"))}")
        input(type="imfile" file="{folder}/input" tag="shop:")
        action({action})
    """)
    return ["rsyslogd", "-n", "-f", folder / "conf", "-i", folder / "pid"]


def syslog_ng(destination: str, debian: Path, folder: Path) -> list[str | Path]:
    (folder / "conf").write_text(
        f'@version: current\n@include "{next(debian.rglob("elastic-http.conf"))}"\n'
        f'log {{ source {{ file("{folder}/input" flags(no-parse) program-override("shop")); }};\n'
        f"destination {{ {destination}; }}; }};\n"
    )
    modules = next(debian.rglob("libhttp.so")).parent
    files = [f"--{name}={folder / name}" for name in ("persist-file", "pidfile", "control")]
    return [debian / "usr/sbin/syslog-ng", "-F", "--no-caps", f"--module-path={modules}", "-f", folder / "conf", *files]


def check(sender: str, server: Server, installed: Path, folder: Path) -> bool:
    lines = [f"{sender} says {number if number < LINES / 2 else 'again'}" for number in range(LINES)]
    folder.mkdir()
    (folder / "input").write_text("\n".join(lines) + "\n")
    url = f"{server.push_url}/elasticsearch"
    debian = installed / "debian"
    variables = {"URL": url, "SYSLOG_PORT": str(server.syslog_port), "NODE_PATH": str(installed / "node/node_modules")}
    if sender in RSYSLOG:
        command = rsyslog(RSYSLOG[sender].format(url=url, port=server.syslog_port), debian, folder)
    elif sender in SYSLOG_NG:
        command = syslog_ng(SYSLOG_NG[sender].format(url=url, port=server.syslog_port), debian, folder)
        variables["LD_LIBRARY_PATH"] = ":".join({str(library.parent) for library in debian.rglob("*.so.*")})
    elif sender in NODE:
        command = ["node", HERE / "send.js", sender]
    else:
        command = [sys.executable, HERE / "send.py", sender]

    with running(command, folder, **variables) as process:
        # The daemons and winston keep running.
        if sender not in [*RSYSLOG, *SYSLOG_NG, *WINSTON]:
            process.wait(TIMEOUT_SECONDS)
        until(lambda: bool(process.poll()) or server.messages(sender).total() >= LINES)
        status = process.poll() or 0
    stored = server.messages(sender)
    lost = (Counter(lines) - stored).total()
    extra = (stored - Counter(lines)).total()
    print(f"{sender}: {LINES} lines, {lost} lost, {extra} too many, exit status {status}", flush=True)
    return not (lost or extra or status)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("skald", type=Path, help="the server's program")
    parser.add_argument("installed", type=Path, help="the folder of the installed senders")
    parser.add_argument("senders", nargs="*", default=[*RSYSLOG, *SYSLOG_NG, *NODE, *PYTHON])
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, skald(args.skald.resolve(), Path(folder)) as server:
        results = [check(sender, server, args.installed.resolve(), Path(folder, sender)) for sender in args.senders]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
