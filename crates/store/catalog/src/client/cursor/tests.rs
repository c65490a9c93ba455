use std::{
    assert_matches,
    sync::atomic::{AtomicU64, Ordering},
};

use skald_blob::{BlobStore, MemoryStore, MeteredStore, Operation};
use skald_model::Timestamp;
use skald_runtime::MonotonicClock;

use super::*;
use crate::{
    Change, CommitId, RootOutcome, View, encode_page, keys,
    state::samples::{entry, section, tenant, vector},
};

const GRACE: Duration = Duration::from_secs(100);

struct Setup {
    store: Arc<MeteredStore>,
    catalog: Catalog,
    seconds: Arc<AtomicU64>,
    tip: Arc<Content>,
}

impl Setup {
    fn new() -> Self {
        let store = Arc::new(MeteredStore::new(Arc::new(MemoryStore::new())));
        let catalog = Catalog::new(store.clone(), 0);
        Self { store, catalog, seconds: Arc::default(), tip: Arc::new(Content::genesis(0)) }
    }

    fn cursor(&self) -> RootCursor {
        let seconds = self.seconds.clone();
        let clock = MonotonicClock::new(move || Duration::from_secs(seconds.load(Ordering::Relaxed)));
        RootCursor::new(self.catalog.clone(), clock, GRACE)
    }

    async fn commit(&mut self, id: u128, consumed: &str) {
        let change = Change { consumed: vector(consumed), ..Change::default() };
        match self.catalog.commit(&self.tip, CommitId(id), Timestamp(0), change).await.unwrap() {
            RootOutcome::Committed(content) => self.tip = content,
            RootOutcome::Lost => panic!("there is no other committer"),
        }
    }
}

#[tokio::test]
async fn steps_while_fresh_and_lists_afterwards() {
    let mut setup = Setup::new();
    let mut cursor = setup.cursor();
    assert!(!cursor.is_fresh());
    // seconds | commits before | generation after | LISTs so far, one of them for folded objects without a root
    let steps =
        [(0, 0, 0, 2), (10, 1, 1, 2), (20, 3, 4, 2), (69, 0, 4, 2), (119, 1, 5, 3), (168, 0, 5, 3), (300, 2, 7, 4)];
    for (at, commits, generation, lists) in steps {
        for i in 0..commits {
            setup.commit(at * 10 + i, "").await;
        }
        setup.seconds.store(at as u64, Ordering::Relaxed);
        assert_eq!(cursor.refresh().await.unwrap().root().generation, generation, "at {at}");
        assert_eq!(setup.store.stats().of(Operation::List).requests, lists, "LISTs at {at}");
        assert!(cursor.is_fresh());
    }
}

/// A delayed create that reuses a garbage-collected generation must not mislead a cursor.
#[tokio::test]
async fn an_old_cursor_does_not_walk_into_a_re_created_generation() {
    let mut setup = Setup::new();
    setup.commit(1, "a1").await;
    let mut cursor = setup.cursor();
    cursor.refresh().await.unwrap();
    let first = setup.tip.clone();
    setup.commit(2, "a2").await;
    setup.commit(3, "a3").await;
    setup.store.delete(&[keys::root_key(0, 2), keys::root_copy_key(0)]).await.unwrap();
    setup.tip = first;
    setup.commit(9, "a1 b1").await;
    setup.seconds.store(GRACE.as_secs(), Ordering::Relaxed);
    assert_eq!(cursor.refresh().await.unwrap().root().commit, CommitId(3));
}

#[tokio::test]
async fn only_one_commit_wins_a_generation() {
    let setup = Setup::new();
    let base = Content::genesis(0);
    let commit = |id| setup.catalog.commit(&base, CommitId(id), Timestamp(0), Change::default());
    assert_matches!(commit(1).await.unwrap(), RootOutcome::Committed(_));
    assert_matches!(commit(2).await.unwrap(), RootOutcome::Lost);
    assert_matches!(commit(1).await.unwrap(), RootOutcome::Committed(_), "the same attempt again is no loss");
}

/// Neither leads to repeated searches for a newer root.
#[tokio::test]
async fn a_newest_root_that_was_replaced_or_lacks_a_page_is_reported() {
    let mut setup = Setup::new();
    setup.commit(1, "a1").await;
    let mut cursor = setup.cursor();
    cursor.refresh().await.unwrap();
    let key = keys::root_key(0, 1);
    let other = Content::genesis(0).root().successor(CommitId(2), Timestamp(0), Change::default());
    setup.store.put(&key, other.encode()).await.unwrap();
    setup.seconds.store(GRACE.as_secs(), Ordering::Relaxed);
    let error = cursor.refresh().await.unwrap_err();
    assert_matches!(&error, CatalogError::Replaced { key: replaced } if *replaced == key, "{error}");
    assert_eq!(cursor.content().root().commit, CommitId(1));

    let page = encode_page(2, &[entry("seg/0/x", section("t", 0, 9, 0, "a1"))]).0;
    let missing = keys::page_key(0, page.hash);
    let root = Root { pages: vec![page], ..other.successor(CommitId(3), Timestamp(0), Change::default()) };
    setup.store.put(&keys::root_key(0, 2), root.encode()).await.unwrap();
    let before = setup.store.stats().of(Operation::List).requests;
    let catalog = setup.catalog.clone().with_memory_limit(u64::MAX);
    let mut reader = RootCursor::new(catalog, MonotonicClock::new(|| Duration::ZERO), GRACE);
    let view = View::new(reader.refresh().await.unwrap().clone());
    let error = setup.catalog.find_left_out(&view, &tenant("t"), Timestamp(0)..Timestamp(9)).await.unwrap_err();
    assert_matches!(&error, CatalogError::LostPage { key, .. } if *key == missing, "{error}");
    for (owner, from) in [("u", 0), ("t", 10)] {
        let found = setup.catalog.find_left_out(&view, &tenant(owner), Timestamp(from)..Timestamp(99)).await;
        assert_eq!(found.unwrap(), [], "other tenants and times do not need the page");
    }
    assert_eq!(setup.store.stats().of(Operation::List).requests - before, 2, "one retry is enough");
}

#[tokio::test]
async fn a_commit_moves_past_those_of_others_whatever_the_copy_says() {
    for (others, has_copy) in [(0u64, true), (1, true), (20, true), (1, false), (20, false)] {
        let mut setup = Setup::new();
        let mut cursor = setup.cursor();
        cursor.refresh().await.unwrap();
        for id in 1..=others {
            setup.commit(id.into(), "").await;
        }
        if !has_copy {
            setup.store.delete(&[keys::root_copy_key(0)]).await.unwrap();
        }
        for fits in [false, true] {
            let outcome = cursor.commit_if(&Change::default(), &|_| fits, &|| (CommitId(99), Timestamp(0))).await;
            assert_eq!(outcome.unwrap(), fits);
        }
        let copy = setup.catalog.root_copy().await.unwrap().unwrap();
        assert_eq!((copy.generation, copy.parent), (others + 1, setup.tip.root().commit));
        assert_eq!(cursor.content().root().commit, copy.commit);
    }
}
