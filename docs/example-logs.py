#!/usr/bin/env python3
"""Writes generated logs of a shop into a folder. They end now, and a release has begun to fail 20 minutes ago."""

import gzip
import json
import random
import sys
from collections import defaultdict
from datetime import datetime, timedelta, timezone
from pathlib import Path

SECONDS = 3000
RELEASE_SECOND = 1800
TRACE = """java.lang.IllegalArgumentException: unknown currency code
\tat shop.payments.Money.parse(Money.java:41)
\tat shop.payments.Charges.create(Charges.java:87)"""


def generate() -> dict[str, list[str]]:
    """Returns the lines of each file. Only their times differ between runs."""
    draw = random.Random(1)

    def below(bound: int) -> int:
        # Only `random()` gives the same numbers in every version of Python.
        return int(draw.random() * bound)

    start = datetime.now(timezone.utc) - timedelta(seconds=SECONDS)
    files: dict[str, list[str]] = defaultdict(list)
    for second in range(SECONDS):
        if below(4) == 0:
            continue
        time = start + timedelta(seconds=second, milliseconds=below(1000))
        stamp = time.isoformat(timespec="milliseconds").replace("+00:00", "Z")
        order = 48000 + second
        is_new = second >= RELEASE_SECOND and below(2) == 0
        fails = is_new and below(10) < 7
        record = {
            "time": stamp,
            "level": "error" if fails else "info",
            "msg": "payment failed" if fails else "order placed",
            "order": order,
            "region": ["eu", "us", "ap"][below(3)],
            "version": "2.4.1" if is_new else "2.4.0",
        }
        files["checkout.log"].append(json.dumps(record, separators=(",", ":")))
        level, text = ("ERROR", f"refused\n{TRACE}") if fails else ("INFO", f"took {20 + below(200)} ms")
        files["payments.log"].append(f"{stamp} {level} shop.payments.Charges - charge of order {order} {text}")
        request = f'[{time:%d/%b/%Y:%H:%M:%S %z}] "POST /pay HTTP/1.1" {502 if fails else 200} {300 + below(600)}'
        access = "nginx/access.log" if second >= SECONDS // 2 else "nginx/access.log.1.gz"
        files[access].append(f'198.51.100.{1 + below(40)} - - {request} "-" "Mozilla/5.0"')
        if below(8) == 0:
            source = f"203.0.113.{7 + below(3) * below(4)} port {30000 + below(9000)}"
            files["auth.log"].append(f"{stamp} web-1 sshd[{900 + second}]: Invalid user admin from {source}")
    return files


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit("usage: example-logs.py FOLDER")
    if Path(sys.argv[1]).exists():
        sys.exit(f"{sys.argv[1]} exists already: name a new folder")
    for name, lines in generate().items():
        path = Path(sys.argv[1], name)
        path.parent.mkdir(parents=True, exist_ok=True)
        data = "".join(f"{line}\n" for line in lines).encode()
        path.write_bytes(gzip.compress(data) if path.suffix == ".gz" else data)


if __name__ == "__main__":
    main()
