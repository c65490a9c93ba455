//! The conformance suite for [`Store`].

use std::{collections::BTreeMap, pin::pin};

use futures::{
    StreamExt,
    channel::mpsc,
    future::{Either, join_all, select},
};
use skald_ring_store::{Change, Entry, Revision, Store};

/// Checks a store that has no keys. It leaves the key `race`.
pub async fn store_suite(store: &dyn Store) {
    compare_and_set(store).await;
    one_writer_wins(store).await;
    watches_miss_nothing(store).await;
}

async fn compare_and_set(store: &dyn Store) {
    let (key, binary): (_, Vec<u8>) = ("members/a/b~2F", (0..=255).collect());
    assert_eq!(store.list().await.unwrap().entries, BTreeMap::new());
    assert_eq!(store.get(key).await.unwrap(), None);
    assert_eq!(store.put(key, b"0", Revision(1)).await.unwrap(), None, "a missing key has no revision");

    let first = store.put(key, b"1", Revision::ABSENT).await.unwrap().unwrap();
    assert_eq!(store.put(key, b"2", Revision::ABSENT).await.unwrap(), None, "the key exists");
    let second = store.put(key, &binary, first).await.unwrap().unwrap();
    assert!(second > first);
    assert_eq!(store.put(key, b"3", first).await.unwrap(), None, "the revision is outdated");
    assert!(!store.delete(key, first).await.unwrap());

    let entry = Entry { revision: second, value: binary };
    assert_eq!(store.get(key).await.unwrap(), Some(entry.clone()));
    assert_eq!(store.get("members/a").await.unwrap(), None, "a prefix is not a key");
    assert_eq!(store.list().await.unwrap().entries, BTreeMap::from([(key.to_owned(), entry)]));
    assert!(store.delete(key, second).await.unwrap());
    assert_eq!(store.get(key).await.unwrap(), None);
}

async fn one_writer_wins(store: &dyn Store) {
    let mut revision = Revision::ABSENT;
    for round in 0..5 {
        let writes = (0..8).map(|writer| async move { store.put("race", &[round, writer], revision).await.unwrap() });
        let winners: Vec<Revision> = join_all(writes).await.into_iter().flatten().collect();
        assert_eq!(winners.len(), 1, "{winners:?}");
        revision = winners[0];
    }
}

async fn watches_miss_nothing(store: &dyn Store) {
    let listing = store.list().await.unwrap();
    // This write precedes the start of the watch.
    let revision = store.put("watched", b"1", Revision::ABSENT).await.unwrap().unwrap();
    let (sender, mut changes) = mpsc::channel(8);
    let report =
        move |batch: Vec<Change>| batch.into_iter().for_each(|change| sender.clone().try_send(change).unwrap());
    let expect = pin!(async {
        let entry = Entry { revision, value: b"1".to_vec() };
        assert_eq!(changes.next().await, Some(Change::Put("watched".to_owned(), entry)));
        assert!(store.delete("watched", revision).await.unwrap());
        let change = changes.next().await;
        assert!(matches!(&change, Some(Change::Delete(key, at)) if key == "watched" && *at > revision), "{change:?}");
    });
    if let Either::Left((outcome, _)) = select(store.watch(listing, &report), expect).await {
        panic!("the watch ended: {outcome:?}");
    }
}
