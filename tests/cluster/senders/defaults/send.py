"""Sends each line of the input with Elasticsearch's client, in the way that the argument names."""

import os
import sys
from datetime import UTC, datetime

from elasticsearch import Elasticsearch, helpers

client = Elasticsearch(os.environ["URL"])
second = datetime.now(UTC).replace(microsecond=0)
documents = [{"@timestamp": second, "message": line.rstrip()} for line in sys.stdin]

client.indices.create(index="shop", settings={"number_of_shards": 1})
if sys.argv[1] == "python-bulk":
    helpers.bulk(client, documents, index="shop")
else:
    for document in documents:
        client.index(index="shop", document=document)
client.indices.refresh(index="shop")
