#!/usr/bin/env python3
"""Runs `skald-bench compare` with a Skald that gets the lines only through Loki's bucket.

    benches/compare/import.py --loki PATH [--against loki|skald] [--megabytes N] [-- OPTIONS OF skald-bench compare]

A proxy stands in for that Skald. It passes the pushes to Loki. At the first query it flushes and restarts Loki, so
that Loki also reads the bucket, and imports it. `--against skald` compares with a Skald that gets the lines by push.
`--megabytes` first pushes that many other lines, and in the end the import's `--verify` compares all days.
`skald`, `skaldctl` and `skald-bench` must be in PATH.
"""

import argparse
import contextlib
import http.client
import http.server
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import threading
import time
import traceback
import urllib.parse
from collections.abc import Callable
from typing import NamedTuple

CONFIG = pathlib.Path(__file__).resolve().with_name("loki.yaml")
LOKI, IMPORTED, PUSHED, IMPORTED_PROXY, LOKI_PROXY = (f"127.77.1.{number}" for number in range(1, 6))
PORT = 3100
START_SECONDS = 120
MAIN_THREAD = threading.get_ident()

# Loki cannot encode a constant NaN for its scheduler. It retries forever, and later queries wait behind it.
HANGS_LOKI = re.compile(r"/loki/api/v1/query(_range)?\?query=-?\d+ [/%] 0&")


class Request(NamedTuple):
    method: str
    path: str
    body: bytes | None = None
    headers: tuple[tuple[str, str], ...] = ()


class Response(NamedTuple):
    status: int
    body: bytes


def send(host: str, request: Request) -> Response:
    with contextlib.closing(http.client.HTTPConnection(host, PORT, timeout=START_SECONDS)) as connection:
        # The proxy passes on no response headers, so responses must not be compressed.
        headers = {name: value for name, value in request.headers if name.lower() != "accept-encoding"}
        connection.request(request.method, request.path, request.body, headers)
        response = connection.getresponse()
        return Response(response.status, response.read())


class Servers(contextlib.ExitStack):
    """The servers of one run, in a temporary folder. All are killed at the end."""

    def __init__(self, loki_program: pathlib.Path) -> None:
        super().__init__()
        self.folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.loki_program = str(loki_program)
        self.is_imported = False

    def start(self, host: str, command: list[str]) -> subprocess.Popen[bytes]:
        log = self.folder / f"{host}.log"
        with log.open("a") as output:
            process = subprocess.Popen(command, cwd=self.folder, stdout=output, stderr=output)
        self.callback(process.wait)
        self.callback(process.kill)
        deadline = time.monotonic() + START_SECONDS
        while process.poll() is None and time.monotonic() < deadline:
            with contextlib.suppress(OSError):
                if send(host, Request("GET", "/ready")).status == 200:
                    return process
            time.sleep(0.2)
        raise RuntimeError(f"{command[0]} has not started:\n{log.read_text()}")

    def start_loki(self) -> None:
        self.loki = self.start(LOKI, [self.loki_program, f"-config.file={CONFIG}"])

    def start_skald(self, host: str) -> None:
        flags = [f"-common.path_prefix={host}", f"-server.http_listen_address={host}"]
        limits = ["-limits_config.discover_log_levels=false", "-limits_config.max_query_series=100000"]
        rates = ["-limits_config.ingestion_rate_mb=4000", "-limits_config.ingestion_burst_size_mb=4000"]
        self.start(host, ["skald", *flags, *limits, *rates])

    def import_once(self) -> None:
        if self.is_imported:
            return
        self.is_imported = True
        send(LOKI, Request("POST", "/ingester/shutdown?flush=true&terminate=true"))
        self.loki.wait()
        for local in ["wal", "tsdb-shipper-active", "tsdb-shipper-cache"]:
            shutil.rmtree(self.folder / "loki" / local, ignore_errors=True)
        self.start_loki()
        (self.folder / IMPORTED / "objects").mkdir(parents=True)
        self.run_import()
        self.start_skald(IMPORTED)

    def run_import(self, *options: str) -> None:
        command = ["skaldctl", "import", "loki", f"--config={CONFIG}", f"--folder={IMPORTED}/objects", *options]
        subprocess.run(command, cwd=self.folder, check=True)


def start_proxy(host: str, respond: Callable[[Request], Response]) -> str:
    """Serves `respond` and returns its URL. An exception in it ends the program."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            body = self.rfile.read(int(self.headers.get("content-length", 0)))
            try:
                status, body = respond(Request(self.command, self.path, body, tuple(self.headers.items())))
            except Exception:
                traceback.print_exc()
                signal.pthread_kill(MAIN_THREAD, signal.SIGINT)
                return
            self.send_response(status)
            self.send_header("content-length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_POST = do_GET

        def log_message(self, format: str, *args: object) -> None:
            pass

    threading.Thread(target=http.server.HTTPServer((host, PORT), Handler).serve_forever, daemon=True).start()
    return f"http://{host}:{PORT}"


def compare(servers: Servers, against: str, megabytes: int, options: list[str]) -> None:
    def imported(request: Request) -> Response:
        if request.method == "POST":
            return send(LOKI, request)
        servers.import_once()
        return send(IMPORTED, request)

    def loki(request: Request) -> Response:
        if request.method == "POST":
            return Response(204, b"")
        if HANGS_LOKI.match(urllib.parse.unquote_plus(request.path)):
            return Response(500, b"not sent, because Loki would hang")
        return send(LOKI, request)

    servers.start_loki()
    if against == "loki":
        reference = start_proxy(LOKI_PROXY, loki)
    else:
        servers.start_skald(PUSHED)
        reference = f"http://{PUSHED}:{PORT}"
    if megabytes:
        for host in [LOKI] if against == "loki" else [LOKI, PUSHED]:
            load = ["skald-bench", "load", f"--url=http://{host}:{PORT}", f"--megabytes={megabytes}"]
            subprocess.run(load, check=True)
    urls = [f"--url={start_proxy(IMPORTED_PROXY, imported)}", f"--against={reference}"]
    subprocess.run(["skald-bench", "compare", *urls, *options], check=True)
    if megabytes:
        servers.run_import("--verify", f"--loki-addr=http://{LOKI}:{PORT}", f"--addr=http://{IMPORTED}:{PORT}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--loki", required=True, type=lambda path: pathlib.Path(path).resolve(), help="Loki's program")
    parser.add_argument("--against", choices=["loki", "skald"], default="loki")
    parser.add_argument("--megabytes", type=int, default=0, help="other lines in the bucket")
    parser.add_argument("options", nargs="*", help="options of `skald-bench compare`")
    args = parser.parse_args()
    with Servers(args.loki) as servers:
        compare(servers, args.against, args.megabytes, args.options)


if __name__ == "__main__":
    main()
