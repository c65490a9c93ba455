//! Writes a bucket with one chunk of ten lines for each stream, and its `loki.yaml`, to measure the cost of a chunk.
//!
//! Usage: `cargo run -p skald-loki-writer --example small_chunks -- FOLDER STREAMS [CODEC]`

use std::{env, error::Error, fs, path::Path};

use skald_loki_writer::{Bucket, DAY_NS, Entry, Format, Store};

/// 2024-10-04.
const START: i64 = 20_000 * DAY_NS;

fn main() -> Result<(), Box<dyn Error>> {
    let args: Vec<String> = env::args().skip(1).collect();
    let [folder, streams, rest @ ..] = &args[..] else { return Err("expected FOLDER STREAMS [CODEC]".into()) };
    let format = Format::v13(Store::Filesystem);
    let mut bucket =
        Bucket::new(Format { codec: rest.first().map_or(Ok(format.codec), |codec| codec.parse())?, ..format });
    for stream in 0..streams.parse::<i64>()? {
        let entry = |n: i64| {
            let line = format!("level=info msg=served request={:08x} n={n}", (stream * 10 + n) * 7919);
            Entry::new(START + (stream % 80_000 + n) * 1_000_000_000, line).with("detected_level", "info")
        };
        let (service, pod) = (format!("service-{}", stream % 100), format!("pod-{stream}"));
        bucket.chunk("fake", &[("pod", &pod), ("service_name", &service)], &(0..10).map(entry).collect::<Vec<_>>());
    }
    bucket.index(true);
    bucket.write_to(&Path::new(folder).join("chunks"));
    let config = format!("common: {{path_prefix: '{folder}'}}\n{}", bucket.schema_config());
    Ok(fs::write(Path::new(folder).join("loki.yaml"), config)?)
}
