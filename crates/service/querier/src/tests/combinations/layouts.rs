//! The same rows at each step of their way from memory to a merged day.

use std::collections::{BTreeMap, BTreeSet};

use skald_bench_corpus::Random;
use skald_blob::BlobStore;
use skald_logql_oracle::raw_bytes::to_bytes;
use skald_model::{DEMOTED_VALUE, DETECTED_LEVEL, TimeSet};

use super::data::Data;
use crate::{
    StoreCost,
    tests::{
        fakes::{Location, PAGE_BYTES, Reads, Row, World},
        mixed_locations,
    },
};

const NO_RUN: u8 = u8::MAX;

/// Returns a querier for each layout, with its name.
pub(super) async fn of(data: &Data, random: &mut Random) -> Vec<(&'static str, World)> {
    use Location::{Flushed, Memory, Run};
    let rows = rows(data);
    let any_staging = |random: &mut Random| *random.pick(&[false, true]);
    let quarter = |at: usize| at * 4 / rows.len();

    // The older rows are a memory section.
    let memory = world(&rows, any_staging(random), 1 << 20, |at| vec![Memory(quarter(at) / 3)]).await;
    memory.encode_memory(0, 2, Reads::Succeed);
    // Ingester 0 flushes columns and ingester 1 text. The newest rows have duplicates.
    let flushed = world(&rows, any_staging(random), 32 << 10, |at| match quarter(at) {
        _ if at + 30 > rows.len() => mixed_locations(at),
        quarter => vec![Flushed(usize::from(quarter < 2))],
    });
    let flushed = flushed.await;

    let mut merged = world(&rows, true, 1 << 20, |_| vec![Run(0, 0)]).await;
    if random.below(3) == 0 {
        merged.fetcher_mut().thresholds.store.round_trip_bytes = u32::MAX.into();
    }

    let mut large = world(&rows, true, 6 << 10, |at| vec![Run(0, quarter(at) as u8 / 2)]).await;
    if random.below(2) == 0 {
        large.fetcher_mut().thresholds.full_text_gain_min = 1;
        // Searches for deleted rows then stop after each stream.
        large.fetcher_mut().thresholds.delete_search_bytes = 1;
        large.write_window_filters(NO_RUN).await;
    }
    for (key, bytes) in large.summaries(NO_RUN, &TimeSet::new()).await {
        large.bucket.put(&key, bytes.into()).await.unwrap();
    }

    let mut layouts = vec![("memory", memory), ("flushed", flushed), ("merged", merged), ("many pages", large)];
    if let Some(object) = &data.format_1 {
        let mut stored = world(&[], false, 1 << 20, |_| Vec::new()).await;
        stored.commit(std::slice::from_ref(object)).await;
        layouts.push(("columns of format 1", stored));
    }
    if let Some((query, from, through)) = &data.deletion {
        layouts.iter().for_each(|(_, world)| world.delete(query, *from, *through));
    }
    layouts
}

/// Unless it `is_staged`, the querier has the shipped costs of requests, with which it reads such small sections at once.
async fn world(rows: &[Row], is_staged: bool, page_bytes: usize, at: impl Fn(usize) -> Vec<Location>) -> World {
    PAGE_BYTES.set(page_bytes);
    let mut world = World::new(&Vec::from_iter(rows.iter().cloned().zip((0..rows.len()).map(at)))).await;
    if !is_staged {
        world.fetcher_mut().thresholds.store = StoreCost::BUCKET;
    }
    world
}

fn rows(data: &Data) -> Vec<Row> {
    let names = BTreeSet::from_iter(data.stored.iter().flat_map(|row| row.stream.keys()));
    let names = BTreeMap::from_iter(names.into_iter().map(|name| (name, &*name.clone().leak())));
    let rows = data.stored.iter().map(|row| {
        let labels = row.stream.iter().filter(|(name, _)| *name != "app");
        let stored = |name: &str, value: &str| if name == DETECTED_LEVEL { DEMOTED_VALUE } else { value }.to_owned();
        let metadata = row.metadata.iter().chain(row.stream.get_key_value(DETECTED_LEVEL));
        // Version 1.3 also stored placeholders for which a row has no value. Many lines have a field of this name.
        let has_level = row.stream.contains_key("level") || row.metadata.contains_key("level");
        let unset =
            (row.stream.contains_key(DETECTED_LEVEL) && !has_level).then(|| ("level", DEMOTED_VALUE.to_owned()));
        Row {
            app: row.stream["app"].clone(),
            time: row.time,
            arrival: row.arrival,
            line: to_bytes(&row.line),
            labels: labels.map(|(name, value)| (names[name], stored(name, value))).chain(unset).collect(),
            metadata: Some(metadata.map(|(name, value)| (name.clone(), to_bytes(value))).collect()),
            ..Row::default()
        }
    });
    rows.collect()
}
