//! Consumers in a group: subscriptions, commits, pauses and rebalances.

use std::sync::Arc;

use futures::future::join;
use rdkafka::Offset;

use super::{Kafka, Store, until};
use crate::partition::BATCH_BYTES;

#[tokio::test(flavor = "multi_thread")]
async fn starts_without_brokers_and_finds_new_topics() {
    let (kafka, store) = (Kafka::with_topics(&[("logs-1", 1), ("logs-x", 1)]), Arc::<Store>::default());
    for compression in ["none", "gzip", "snappy", "lz4", "zstd"] {
        kafka.produce("logs-1", 0, &compression.repeat(50), 10, compression);
    }
    kafka.produce("logs-x", 0, "no match", 1, "none");
    kafka.0.broker_down(1).unwrap();
    let settings = r"topics: [{name: '^logs-\d', tenant_from: topic}],
        properties: [topic.metadata.refresh.interval.ms=1000, auto.commit.interval.ms=600000]";
    let member = kafka.member(settings, &store);
    until("the failure is logged", || member.has_logged("AllBrokersDown")).await;
    assert!(member.consumer.health().is_err() && member.metric("up") == Some(0));

    kafka.0.broker_up(1).unwrap();
    until("all codecs are read", || store.count("logs-1") == 50).await;
    until("the lag shows that nothing is committed", || member.lag("logs-1", 0) == Some(50)).await;
    until("the brokers are up", || member.consumer.health().is_ok() && member.metric("up") == Some(1)).await;

    kafka.0.create_topic("logs-2-new", 1, 1).unwrap();
    kafka.produce("logs-2-new", 0, "l", 5, "none");
    until("the new topic is read", || store.count("logs-2-new") == 5).await;
    // The new subscription revoked the first topic.
    assert_eq!((kafka.committed("logs-1", 0), kafka.committed("logs-2-new", 0)), (Offset::Offset(50), Offset::Invalid));

    member.consumer.shutdown().await;
    assert_eq!(kafka.committed("logs-2-new", 0), Offset::Offset(5));
    assert_eq!(store.rows.lock().len(), 55);
}

#[tokio::test(flavor = "multi_thread")]
async fn failing_and_slow_tenants_pause_only_their_partitions() {
    let (kafka, store) = (Kafka::with_topics(&[("limited", 1), ("slow", 1), ("fine", 1)]), Arc::<Store>::default());
    store.limited.lock().insert("limited");
    store.stalled.lock().insert("slow");
    // More than the batch in flight and the buffer hold.
    let slow = 3 * BATCH_BYTES / 10_000;
    kafka.produce("slow", 0, &"x".repeat(10_000), slow, "none");
    kafka.produce("limited", 0, "l", 100, "none");
    let member =
        kafka.member("topics: [{name: ^, tenant_from: topic}], properties: [max.poll.interval.ms=4000]", &store);
    until("both partitions are paused", || member.metric("paused_partitions") == Some(2)).await;

    kafka.produce("fine", 0, "l", 10, "none");
    kafka.produce("limited", 0, "l", 20, "none");
    until("the other partition is committed", || store.count("fine") == 10 && member.lag("fine", 0) == Some(0)).await;
    until("the lag grows during the pause", || member.lag("limited", 0) == Some(120)).await;
    // The pauses before the fourth attempt add up to more than the poll interval.
    until("the fourth attempt fails", || member.metric(r#"retries_total{topic="limited"}"#) >= Some(4)).await;
    assert!(!member.has_logged("PollExceeded") && !member.has_logged("MAXPOLL"));
    assert_eq!(member.lag("slow", 0), Some(slow as i64));

    store.limited.lock().clear();
    store.stalled.lock().clear();
    until("both catch up", || member.lag("limited", 0) == Some(0) && member.lag("slow", 0) == Some(0)).await;
    assert_eq!(["limited", "slow", "fine"].map(|tenant| store.count(tenant)), [120, slow, 10]);
    assert_eq!(member.metric("paused_partitions"), Some(0));
    member.consumer.shutdown().await;
}

/// A second member joins while the first one's partitions are paused. Later the first one leaves.
async fn rebalance(assignor: &str) {
    let (kafka, store) = (Kafka::with_topics(&[("logs", 4)]), Arc::<Store>::default());
    let produce = || (0..4).for_each(|partition| kafka.produce("logs", partition, "l", 250, "none"));
    let settings = format!("topics: [{{name: logs, tenant: t}}], assignor: {assignor}");
    let first = kafka.member(&settings, &store);
    produce();
    until("the first member reads everything", || store.distinct().len() == 1000).await;

    store.limited.lock().insert("t");
    produce();
    until("its partitions are paused", || first.metric("paused_partitions") == Some(4)).await;
    let second = kafka.member(&settings, &store);
    let owned = |member: &super::Member| (0..4).filter(|&partition| member.lag("logs", partition).is_some()).count();
    until("each member has two partitions", || (owned(&first), owned(&second)) == (2, 2)).await;
    store.limited.lock().clear();
    until("both resume", || store.distinct().len() == 2000).await;
    assert!(second.metric(r#"records_total{topic="logs",outcome="processed"}"#) >= Some(500), "{assignor}");

    produce();
    first.consumer.shutdown().await;
    until("the second member takes over", || (0..4).all(|partition| second.lag("logs", partition) == Some(0))).await;
    assert_eq!(store.distinct().len(), 3000, "{assignor}");
    second.consumer.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rebalances_lose_and_double_nothing() {
    join(rebalance("range"), rebalance("cooperative-sticky")).await;
}
