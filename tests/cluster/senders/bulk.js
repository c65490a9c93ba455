// Sends records with the Elasticsearch client. See ../tests/senders.rs for the input and the output.

const { readFileSync } = require('node:fs');
const { createInterface } = require('node:readline');
const { Client } = require('@elastic/elasticsearch');

function toDocument(record) {
  return {
    '@timestamp': new Date(record.millis),
    message: record.message,
    log: { level: record.level },
    service: { name: process.argv[2] },
    order: { id: record.order },
  };
}

async function main() {
  const { URL, HEADERS, CA_FILE } = process.env;
  const client = new Client({ node: URL, headers: JSON.parse(HEADERS), tls: CA_FILE && { ca: readFileSync(CA_FILE) } });

  for await (const line of createInterface({ input: process.stdin })) {
    const { successful } = await client.helpers.bulk({
      datasource: JSON.parse(line).map(toDocument),
      onDocument: () => ({ index: { _index: 'shop' } }),
    });
    console.log(successful);
  }
  await client.close();
}

main();
