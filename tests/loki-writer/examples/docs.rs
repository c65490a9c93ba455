//! Writes `docs/example-loki/chunks`, the bucket that the commands of `docs/migrating-from-loki.md` import.

use std::path::Path;

use skald_loki_writer::{Bucket, DAY_NS, Entry, Format, Store};

/// 2026-11-02.
const START: i64 = 20_759 * DAY_NS;

fn main() {
    let mut bucket = Bucket::new(Format::v13(Store::Filesystem));
    let order = |n: i64| Entry::new(START + n * (DAY_NS / 24) + 1_000_000_000, format!("level=info order={n}"));
    let orders: Vec<_> = (0..48).map(|n| order(n).with("trace_id", &format!("{:04x}", n * 977))).collect();
    // Two replicas have cut the same lines differently.
    for entries in orders.chunks(30).chain([&orders[..]]) {
        bucket.chunk("shop", &[("service_name", "checkout")], entries);
    }
    bucket.index(true);
    bucket.write_to(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/example-loki/chunks"));
}
