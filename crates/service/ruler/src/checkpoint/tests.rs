//! The stored format, the merging of entries, and the protocol in the bucket.

use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

use bytes::Bytes;
use futures::future::join_all;
use skald_blob::{FaultPlan, FaultStore, MemoryStore};
use skald_model::TenantId;
use skald_rules::{AlertState, GroupState, RuleGroup};
use skald_runtime::{Clock, InlineBlocking};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::*;
use crate::rules::GroupKey;

const SAMPLE: &[u8] = include_bytes!("../../samples/checkpoint-v1");
const GRACE: i64 = 100;

fn key(group: &str) -> GroupKey {
    GroupKey { tenant: TenantId::new("a").unwrap(), namespace: "shop".to_owned(), group: group.to_owned() }
}

fn definition() -> Arc<RuleGroup> {
    Arc::new(RuleGroup::parse("{name: g, rules: [{alert: A, expr: 'vector(1)'}]}").unwrap())
}

fn state(evaluated: i64) -> Arc<GroupState> {
    let mut state = GroupState::new(&definition());
    state.rules[0].progress.evaluated = evaluated;
    Arc::new(state)
}

fn table() -> Arc<Table> {
    let now = AtomicI64::new(1000);
    Arc::new(Table::new(Clock::new(move || now.fetch_add(1, Ordering::Relaxed)), GRACE))
}

#[tokio::test]
async fn the_stored_sample_opens_and_damage_is_noticed() {
    let table = Arc::new(Table::new(Clock::fixed(i64::MAX), GRACE));
    format::merge_into(&table, Bytes::from_static(SAMPLE)).await.unwrap();
    let entry = table.get(&key("g"));
    assert_eq!(entry.definition.unwrap().rules[0].alert, "Broken");
    assert_eq!(entry.state.rules[0].progress.alerts.state(), Some(AlertState::Firing));
    let mut flipped = SAMPLE.to_vec();
    flipped[30] ^= 1;
    for damaged in [flipped, SAMPLE[..SAMPLE.len() - 1].to_vec(), Vec::new()] {
        assert!(format::merge_into(&table, damaged.into()).await.is_err());
    }
}

#[tokio::test]
async fn the_stored_outbox_opens_and_is_written_as_it_was() {
    let sample = include_str!("../../samples/outbox.json");
    let table = table();
    table.define(&key("g"), Some(&definition()), 1);
    table.change_outbox(&key("g"), |outbox, _| *outbox = serde_json::from_str(sample).unwrap());
    let next = self::table();
    format::merge_into(&next, encode(table.entries()).await.unwrap()).await.unwrap();
    let outbox = next.get(&key("g")).outbox;
    assert_eq!(Vec::from_iter(outbox.waiting().map(|message| message.is_firing())), [false]);
    assert_eq!(serde_json::to_value(&outbox).unwrap(), serde_json::from_str::<serde_json::Value>(sample).unwrap());
}

#[test]
fn a_group_keeps_its_state_only_over_a_short_removal() {
    // (deleted through the API, time of its return, last evaluation afterwards)
    for (is_deleted, back, expect) in [(false, 1050, 7), (false, 1200, 0), (true, 1050, 0)] {
        let table = table();
        table.define(&key("g"), Some(&definition()), 1);
        table.publish(&key("g"), 1, state(7), false);
        let older_copy = table.entries();
        if is_deleted {
            table.delete(&key("g"))
        } else {
            table.define(&key("g"), None, 1000)
        }
        table.define(&key("g"), Some(&definition()), back);
        table.merge(older_copy);
        assert_eq!(table.get(&key("g")).state.evaluated(), expect, "{is_deleted} {back}");
    }
}

/// Three rulers save at once, while requests fail, overtake each other and time out.
#[tokio::test(start_paused = true)]
async fn the_bucket_never_loses_a_saved_evaluation() {
    let _inline = InlineBlocking::enter();
    for seed in 0..20 {
        let memory = Arc::new(MemoryStore::new());
        let store = Arc::new(FaultStore::new(memory.clone(), seed));
        store.set_plan(FaultPlan { rejected: 100, torn: 200, ..FaultPlan::default() });
        let calls = AtomicU64::new(0);
        store.set_hook(move |_, _| {
            let dice = xxh3_64_with_seed(&calls.fetch_add(1, Ordering::Relaxed).to_le_bytes(), seed);
            Box::pin(sleep(Duration::from_millis(dice % 11_000)))
        });
        let rulers = ["x", "y", "z"].map(|group| save_repeatedly(key(group), store.clone(), memory.clone()));
        join_all(rulers).await;
        let last = Bucket::new(memory.clone(), table());
        last.read().await.unwrap();
        last.write().await.unwrap();
        assert_eq!(memory.list("", None, 9).await.unwrap().len(), 1, "seed {seed}: older checkpoints are deleted");
    }
}

async fn save_repeatedly(key: GroupKey, store: Arc<FaultStore>, memory: Arc<MemoryStore>) {
    let own = table();
    own.define(&key, Some(&definition()), 1);
    let bucket = Bucket::new(store, Arc::clone(&own));
    let mut saved = 0;
    for evaluated in 1..8 {
        own.publish(&key, 1, state(evaluated), false);
        let _ = bucket.read().await;
        let successor = table();
        Bucket::new(memory.clone(), Arc::clone(&successor)).read().await.unwrap();
        assert!(successor.get(&key).state.evaluated() >= saved, "{key} lost evaluation {saved}");
        if bucket.write().await.is_ok() {
            saved = evaluated;
        }
    }
}
