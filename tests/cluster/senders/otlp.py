"""Sends records with the OpenTelemetry SDK over gRPC. See ../tests/senders.rs for the input and the output."""

import json
import sys

from opentelemetry.exporter.otlp.proto.grpc.log_exporter import OTLPLogExporter
from opentelemetry.logs import SeverityNumber
from opentelemetry.sdk.logs import LoggerProvider
from opentelemetry.sdk.logs.export import BatchLogRecordProcessor
from opentelemetry.sdk.resources import Resource

provider = LoggerProvider(resource=Resource.create({"service.name": sys.argv[1]}))
provider.add_log_record_processor(BatchLogRecordProcessor(OTLPLogExporter()))
logger = provider.get_logger("orders")

for line in sys.stdin:
    records = json.loads(line)
    for record in records:
        logger.emit(
            timestamp=record["millis"] * 1_000_000,
            severity_number=SeverityNumber[record["level"].upper()],
            body=record["message"],
            attributes={"order.id": record["order"]},
        )
    provider.force_flush()
    print(len(records), flush=True)
provider.shutdown()
