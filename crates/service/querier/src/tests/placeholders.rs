//! Version 1.3 stored a placeholder for each name in `demote_labels.metadata`, also where a row has no value for it.

use bytes::Bytes;
use skald_logql_engine::LogEntries;
use skald_segment::{Directory, DirectoryRead};
use skald_wire::{
    labels_from_bytes,
    pb::{self, query_task::Task, task_outcome::Outcome},
};

use super::{
    fakes::{Packed, SECOND, WINDOW, World},
    log_task,
};

/// Folded by 1.3.0 with `metadata: [pod, detected_level]`. Line `n` of 12 in `{app="shop"}` is `n` seconds after [`WINDOW`],
/// and has the field `"pod": "field"`. Every third is an error. The first four of each six have the pod `cart-0` or `cart-1`, in turn.
const SAMPLE: Bytes =
    Bytes::from_static(include_bytes!("../../../../core/segment/tests/samples/metadata-placeholders.seg"));

fn as_sent(query: &str) -> String {
    let mut expr = skald_logql::parse_task(query).unwrap();
    expr.test_metadata(&|name| ["pod", "detected_level"].contains(&name));
    expr.to_string()
}

#[tokio::test]
async fn a_sample_of_1_3_can_be_selected_by_its_metadata() {
    let Ok(DirectoryRead::Directory(directory)) = Directory::locate(&SAMPLE, SAMPLE.len() as u64) else { panic!() };
    let mut world = World::new(&[]).await;
    world
        .commit(&[Packed { key: "seg/0/placeholders".into(), bytes: SAMPLE, entries: directory.sections.to_vec() }])
        .await;
    for (query, expect) in [
        (r#"{app="shop"}"#, &[0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11][..]),
        (r#"{pod="cart-0"}"#, &[0, 2, 6, 8]),
        (r#"{app="shop", pod!="cart-0"}"#, &[1, 3, 4, 5, 7, 9, 10, 11]),
        (r#"{app="shop", pod=""}"#, &[4, 5, 10, 11]),
        (r#"{pod=~".+", detected_level="error"}"#, &[0, 3, 6, 9]),
        (r#"{pod="cart-1", detected_level!="error"}"#, &[1, 7]),
        (r#"{app="shop"} | json | pod="field""#, &[4, 5, 10, 11]),
    ] {
        // With the names listed, and after they were unlisted.
        for query in [as_sent(query), query.to_owned()] {
            let task = pb::LogTask { query: query.clone(), ..log_task(false, 100) };
            let Outcome::Log(outcome) = world.run(Task::Log(task)).await else { panic!("{query}") };
            let entries = LogEntries::decode(&outcome.entries).unwrap();
            let numbers = entries.iter().map(|entry| (entry.timestamp().0 - WINDOW) / SECOND);
            assert_eq!(Vec::from_iter(numbers), expect, "{query}");
        }
    }
    let matchers = as_sent(r#"{pod="cart-1", detected_level="error"}"#);
    let selection = pb::Selection { matchers, from_ns: WINDOW, to_ns: WINDOW + 60 * SECOND, ..Default::default() };
    let Outcome::Streams(outcome) = world.run(Task::Streams(selection)).await else { panic!() };
    let streams = outcome.streams.iter().map(|it| (labels_from_bytes(&it.labels).unwrap().to_string(), it.rows));
    let stream = r#"{app="shop", detected_level="error", pod="cart-1", service_name="shop"}"#;
    assert_eq!(Vec::from_iter(streams), [(stream.to_owned(), 2)]);
}
