"""Sends records with the Elasticsearch client. See ../tests/senders.rs for the input and the output."""

import json
import os
import sys
from datetime import UTC, datetime, timedelta
from typing import Any

from elasticsearch import Elasticsearch, helpers

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


def action(record: dict[str, Any]) -> dict[str, Any]:
    document = {
        "@timestamp": EPOCH + timedelta(milliseconds=record["millis"]),
        "message": record["message"],
        "log": {"level": record["level"]},
        "service": {"name": sys.argv[1]},
        "order": {"id": record["order"]},
    }
    return {"_op_type": "create", "_index": "logs-shop-default", "_source": document}


tls: dict[str, Any] = {"ca_certs": os.environ["CA_FILE"]} if "CA_FILE" in os.environ else {}
client = Elasticsearch(os.environ["URL"], headers=json.loads(os.environ["HEADERS"]), http_compress=True, **tls)

for line in sys.stdin:
    stored, _ = helpers.bulk(client, map(action, json.loads(line)))
    print(stored, flush=True)
