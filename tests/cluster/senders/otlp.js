// Sends records with the OpenTelemetry SDK over gRPC. See ../tests/senders.rs for the input and the output.

const { createInterface } = require('node:readline');
const { SeverityNumber } = require('@opentelemetry/api');
const { OTLPLogExporter } = require('@opentelemetry/exporter-logs-otlp-grpc');
const { resourceFromAttributes } = require('@opentelemetry/resources');
const { BatchLogRecordProcessor, LoggerProvider } = require('@opentelemetry/sdk-logs');

async function main() {
  const provider = new LoggerProvider({
    resource: resourceFromAttributes({ 'service.name': process.argv[2] }),
    processors: [new BatchLogRecordProcessor({ exporter: new OTLPLogExporter() })],
  });
  const logger = provider.getLogger('orders');

  for await (const line of createInterface({ input: process.stdin })) {
    const records = JSON.parse(line);
    for (const record of records) {
      logger.emit({
        timestamp: new Date(record.millis),
        severityNumber: SeverityNumber[record.level.toUpperCase()],
        body: record.message,
        attributes: { 'order.id': record.order },
      });
    }
    await provider.forceFlush();
    console.log(records.length);
  }
  await provider.shutdown();
}

main();
