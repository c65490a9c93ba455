use skald_usage::{Amount, Grouping, HOUR_NS, Kind, Meter, Reason, Refusal, RefusalReport, Report, Table};
use skald_wire::api::UsageApi;

use super::*;
use crate::UsageService;

#[tokio::test]
async fn every_section_counts_once_wherever_the_catalog_names_it() {
    let cluster = Cluster::new();
    let section = cluster.flush("a", 1, &["t"]).await.sections.remove(0);
    let entry = |number: u32| Entry::new(format!("seg/0/{number:04}").into(), section.clone());
    let mut content = Arc::new(Content::genesis(0));
    // Enough entries to spill into pages. Then one inline entry replaces two of them.
    for (added, removed) in [(0..9000, 0..0), (9000..9001, 0..2)] {
        let (added, removed) = (added.map(entry).collect(), removed.map(|number| entry(number).key()).collect());
        let change = Change { consumed: vector(&[("a", 1)]), added, removed, ..Change::default() };
        let outcome = cluster.catalog.commit(&content, CommitId(5), Timestamp(0), change).await.unwrap();
        let RootOutcome::Committed(committed) = outcome else { panic!("there is no other committer") };
        content = committed;
    }
    assert_eq!((content.root().added.len(), content.root().removed.len()), (1, 2));
    let flushed = cluster.flush("a", 2, &["t", "u"]).await.sections;
    let expect = [
        ("t", 9000, 8999 * section.stored_bytes + flushed[0].stored_bytes, Some(section.tmin.min(flushed[0].tmin).0)),
        ("u", 1, flushed[1].stored_bytes, Some(flushed[1].tmin.0)),
    ];
    let expect = expect.map(|(tenant, rows, bytes, oldest_ns)| pb::TenantStored {
        tenant: tenant.into(),
        rows,
        bytes,
        oldest_ns,
    });
    for memory in [0, 1 << 30] {
        let config = GatewayConfig { entry_bytes_max: memory, unfolded_bytes_max: memory, ..GatewayConfig::default() };
        let gateway = cluster.starting_with(cluster.store.clone(), config);
        gateway.opened().await;
        assert_eq!(gateway.stored(pb::StoredRequest::default()).await.unwrap(), expect, "{memory} bytes of memory");
        for (to_ns, expect) in [(flushed[1].tmax.0 + 1, &expect[1..]), (flushed[1].tmin.0, &expect[..0])] {
            let request = pb::StoredRequest { tenant: "u".into(), to_ns: Some(to_ns), ..Default::default() };
            assert_eq!(gateway.stored(request).await.unwrap(), expect);
        }
        gateway.shutdown().await;
    }
}

#[tokio::test]
async fn batches_count_once_across_retries_days_and_restarts() {
    let cluster = Cluster::new();
    let gateway = cluster.starting_with(cluster.store.clone(), GatewayConfig::default());
    let meter = Meter::new(1 << 30);
    meter.received(&skald_model::TenantId::new("t").unwrap(), vec![(skald_model::Labels::empty(), 10)]);
    let batch = pb::UsageBatch { id: 1, table: meter.take().encode().into(), ..Default::default() };
    for (hour, expect) in [(23, 0), (24, 10), (47, 20), (48, 20)] {
        let clock = skald_runtime::Clock::fixed(hour * HOUR_NS);
        let usage = UsageService::new(gateway.clone(), cluster.store.clone(), clock, 1 << 30, &mut Default::default());
        usage.record(batch.clone()).await.unwrap();
        usage.record(batch.clone()).await.unwrap();
        assert_eq!(received_on_day_one(&usage).await, expect);
        let shutdown = tokio_util::sync::CancellationToken::new();
        shutdown.cancel();
        usage.clone().run(shutdown).await;
        assert!(usage.record(pb::UsageBatch { id: 2, ..batch.clone() }).await.is_err());
        assert_eq!(received_on_day_one(&usage).await, expect);
    }
    gateway.shutdown().await;
}

#[tokio::test]
async fn refusals_of_today_and_yesterday_count_once_and_apart_from_usage() {
    let cluster = Cluster::new();
    let gateway = cluster.starting_with(cluster.store.clone(), GatewayConfig::default());
    let meter = Meter::of(Kind::Refusals, 1 << 30);
    for tenant in ["t", "u"] {
        let tenant = skald_model::TenantId::new(tenant).unwrap();
        meter.refused(Some(&tenant), Refusal::new(Reason::LineTooLong), Amount::of_lines(1, 10));
    }
    let batch = pb::UsageBatch { id: 1, refusals: meter.take().encode().into(), ..Default::default() };
    let damaged = skald_catalog::keys::refusals_key(1, u64::MAX);
    cluster.store.put(&damaged, "damaged".into()).await.unwrap();
    for (hour, expect) in [(24, 1), (47, 2), (48, 3), (72, 2)] {
        let clock = skald_runtime::Clock::fixed(hour * HOUR_NS);
        let usage = UsageService::new(gateway.clone(), cluster.store.clone(), clock, 1 << 30, &mut Default::default());
        let recorded = async || {
            let tables = usage.refusals(pb::RefusalsRequest { tenants: vec!["t".into()] }).await.unwrap();
            let mut report = RefusalReport::new(0..99, None);
            assert!(tables.days.iter().all(|table| report.add_day(table.day, &table.encoded)));
            (report.finish(0).reasons[0].amount.lines, tables.unreadable.contains(&damaged))
        };
        usage.record(batch.clone()).await.unwrap();
        usage.record(batch.clone()).await.unwrap();
        assert_eq!(recorded().await, (expect, hour < 72));
        let shutdown = tokio_util::sync::CancellationToken::new();
        shutdown.cancel();
        usage.clone().run(shutdown).await;
        assert_eq!(recorded().await, (expect, hour < 72));
        assert_eq!(usage.list(pb::UsageDays { first: 0, last: 9 }).await.unwrap(), []);
    }
    gateway.shutdown().await;
}

async fn received_on_day_one(usage: &UsageService) -> u64 {
    let mut report = Report::new(Grouping { hours: 0..99, step_hours: None, by: Vec::new() }, [].into());
    for object in usage.list(pb::UsageDays { first: 1, last: 1 }).await.unwrap() {
        let table = Table::decode(&usage.read(object).await.unwrap().encoded, |_| true).unwrap();
        report.add_day(object.day.into(), &table, || Ok::<_, ()>(())).unwrap();
    }
    report.finish(0).total.received
}
