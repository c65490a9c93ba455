//! Random buckets in all formats, imported under random budgets and in random steps.

use proptest::prelude::*;
use rand::{RngExt, SeedableRng, rngs::SmallRng, seq::IndexedRandom};
use skald_blob::Operation;
use skald_import::Budgets;
use skald_loki_writer::{CODECS, DAY_NS, Entry, Format, Store};
use skald_model::Timestamp;

use crate::world::{DAY, HOUR, TINY, World};

const STREAMS: [&[(&str, &str)]; 4] = [
    &[("app", "a")],
    &[("app", "a"), ("service_name", "a")],
    &[("__stream_shard__", "1"), ("app", "b"), ("service_name", "b")],
    &[("app", "c"), ("service_name", "b")],
];

/// A world with random formats and no data.
pub(crate) fn empty_world(rng: &mut SmallRng) -> World {
    World::with_format(Format {
        store: *[Store::Filesystem, Store::S3, Store::Azure].choose(rng).unwrap(),
        schema: rng.random_range(9..=14),
        tsdb_version: *[None, Some(2), Some(3), Some(4)].choose(rng).unwrap(),
        ..Format::v13(Store::S3)
    })
}

/// Adds `streams` stretches of lines within three days. Each is cut into chunks by one or two replicas.
pub(crate) async fn add_chunks(world: &mut World, rng: &mut SmallRng, streams: usize) {
    for _ in 0..streams {
        let (tenant, labels) = (*["acme", "b*"].choose(rng).unwrap(), *STREAMS.choose(rng).unwrap());
        let mut time = DAY + rng.random_range(0..48) * HOUR;
        let entry = |_| {
            // Equal timestamps, the ends of milliseconds and the ends of windows are all likely.
            time += [0, 1, 999_999, HOUR, HOUR - time % HOUR].choose(rng).unwrap();
            let entry = Entry::new(time, format!("level=info n={}", rng.random_range(0..3)));
            if rng.random_bool(0.3) { entry.with("trace", "t") } else { entry }
        };
        let entries: Vec<Entry> = (0..30).map(entry).collect();
        world.loki.format.chunk_version = rng.random_range(1..=4);
        world.loki.format.codec = *CODECS.choose(rng).unwrap();
        for _replica in 0..rng.random_range(1..=2) {
            entries.chunks(rng.random_range(5..=30)).for_each(|entries| drop(world.chunk(tenant, labels, entries)));
            world.flush(rng.random()).await;
        }
    }
}

async fn import_in_steps(seed: u64) {
    let rng = &mut SmallRng::seed_from_u64(seed);
    let mut world = empty_world(rng);
    for _ in 0..2 {
        add_chunks(&mut world, rng, 3).await;
        let budgets = [TINY, Budgets { day_window_bytes: 0, ..TINY }, Budgets { chunk_disk_bytes: 0, ..TINY }];
        world.settings.budgets = *budgets.choose(rng).unwrap();
        let from = DAY + rng.random_range(0..2 * DAY_NS);
        world.settings.times = (Timestamp(from), Timestamp(from + rng.random_range(1..DAY_NS)));
        world.import().await;
        let times = world.settings.times.0.0..world.settings.times.1.0;
        let rows = world.skald.rows().await;
        assert!(world.expected.iter().all(|row| !times.contains(&row.2.timestamp) || rows.contains(row)));
    }
    world.settings.times = (Timestamp::MIN, Timestamp::MAX);
    world.import().await;
    world.check().await;
    assert_eq!(world.skald.rows().await.len(), world.expected.len(), "a single importer stores no duplicates");
    let again = world.import().await;
    assert_eq!((again.requests.chunk_reads, again.lines.written), (0, 0));
    assert_eq!(again.days.iter().map(|day| day.skald.lines).sum::<u64>(), world.expected.len() as u64);
}

async fn count_requests(seed: u64) {
    let rng = &mut SmallRng::seed_from_u64(seed);
    let mut world = empty_world(rng);
    add_chunks(&mut world, rng, 5).await;
    world.settings.budgets = Budgets { day_window_bytes: *[0, 1 << 30].choose(rng).unwrap(), ..TINY };
    let outcome = world.import().await;
    world.check().await;
    let stats = world.loki_store.stats();
    assert_eq!(stats.of(Operation::Get).requests, world.loki.objects.len() as u64);
    assert_eq!(stats.of(Operation::List).requests, 2, "index and delete requests");
    assert_eq!(outcome.requests.chunk_reads + outcome.requests.index_reads, world.loki.objects.len() as u64);
    assert!(outcome.days.is_sorted_by(|a, b| a.day >= b.day));
    let lines_read: u64 = outcome.days.iter().map(|day| day.chunks.lines).sum();
    assert_eq!(lines_read, outcome.lines.written + outcome.lines.duplicates);
}

#[tokio::test]
async fn every_schema_is_imported_from_every_store() {
    for schema in 9..=14 {
        for store in [Store::Filesystem, Store::S3, Store::Azure] {
            let tsdb_version = (schema >= 13).then_some(3);
            let mut world = World::with_format(Format { schema, tsdb_version, ..Format::v13(store) });
            add_chunks(&mut world, &mut SmallRng::seed_from_u64(schema.into()), 1).await;
            world.import().await;
            world.check().await;
        }
    }
}

fn block_on(test: impl Future<Output = ()>) {
    tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap().block_on(test);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, max_shrink_iters: 0, ..ProptestConfig::default() })]

    #[test]
    fn imports_in_steps_give_every_row_once(seed: u64) {
        block_on(import_in_steps(seed));
    }

    #[test]
    fn each_object_costs_one_request(seed: u64) {
        block_on(count_requests(seed));
    }
}
