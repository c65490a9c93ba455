//! The ruler.

use std::{sync::Arc, time::Duration};

use anyhow::Result;
use prometheus_client::registry::Registry;
use skald_gossip::LifecyclerConfig;
use skald_model::TenantId;
use skald_monitor::{Dependency, Work};
use skald_ring::{INGESTER_RING, RULER_RING, Record, RingConfig, State};
use skald_ruler::{Delivery, Ingesters, Ruler, RulerParts};
use skald_server::RulerToken;

use crate::{process::Process, shared::Shared};

/// Maximum interval between reloads of rules, and between resends of alerts.
const RENEWAL_MAX: Duration = Duration::from_mins(1);

/// An ingester counts as running for this fraction of the heartbeat timeout after a heartbeat, which is three of them.
const RUNNING_DIVISOR: u32 = 4;

/// Deliveries that `/status` lists.
const DELIVERIES_MAX: usize = 20;

pub(super) async fn assemble(process: &mut Process) -> Result<()> {
    let shared = Arc::clone(&process.shared);
    let (gossip, ring) = (shared.gossip.clone(), RingConfig { replication_factor: 1, ..shared.ring });
    let mut registry = Registry::default();
    // Needed even if this process has no users, because the frontends may be configured with users first.
    let token = RulerToken::random();
    let (watched, assembled_ms) = (Arc::clone(&shared), shared.gossip.now_ms());
    let ruler = Ruler::start(RulerParts {
        id: shared.identity.id.clone(),
        config: shared.config.ruler.clone(),
        has_tenants: shared.config.auth_enabled,
        frontend_url: frontend_url(&shared),
        token: token.header,
        dialer: shared.dialer.clone(),
        renewal: shared.ring.heartbeat_timeout.min(RENEWAL_MAX),
        failover: shared.ring.heartbeat_timeout,
        wal_dir: shared.config.common.path_prefix.join("ruler-wal"),
        path_prefix: shared.config.server.http_path_prefix.clone(),
        store: process.store().await?,
        limits: shared.limits.clone(),
        ring: Arc::new(move || gossip.view(RULER_RING, &ring)),
        ingesters: Arc::new(move || ingesters(&watched, assembled_ms)),
        monitor: shared.monitor.clone(),
        memory: shared.memory.clone(),
        clock: shared.clock.clone(),
        registry: &mut registry,
    })
    .await?;
    process.metrics.include(registry);
    if shared.config.ruler.enable_api {
        process.route(ruler.router());
    }
    process.route(ruler.peer_router());
    let ruler = Arc::new(ruler);
    let (leaving, shown) = (Arc::clone(&ruler), Arc::clone(&ruler));
    process.status_rows.push(("Last alerts", Arc::new(move || describe(shown.deliveries()))));
    let mut needs =
        vec![Dependency::Gossip, Dependency::BucketReads, Dependency::Frontends, Dependency::Relay, Dependency::Clock];
    if shared.config.ruler.evaluation.query_frontend.address.is_empty() {
        needs.extend(process.needs_of_queries());
    }
    let health = shared.add_work(Work::Rules, &needs);
    process.lifecycle.add_drain_step("ruler", move || async move { ruler.shutdown().await });
    // The ruler leaves the ring before it stops, so that others take over its groups meanwhile.
    let member = LifecyclerConfig { login: Some(token.hash), health, ..shared.member(RULER_RING) };
    // The first evaluations follow at once, and must end no alert if the clock is wrong.
    shared.gossip.joined(member.join_wait).await;
    shared.monitor.compare_clocks(&shared.gossip.snapshot(), shared.identity.incarnation, shared.gossip.now_ms());
    shared.join_as(member, &process.lifecycle).await?;
    process.lifecycle.add_drain_step("checkpoint of rules", move || async move { leaving.prepare_hand_over().await });
    Ok(())
}

/// The ingesters that take lines, or else those that are starting. One in this process has replayed its log until the
/// ruler was assembled.
fn ingesters(shared: &Shared, assembled_ms: u64) -> Option<Ingesters> {
    let rings = shared.gossip.snapshot();
    let silence_max = shared.ring.heartbeat_timeout / RUNNING_DIVISOR;
    let oldest_ms = shared.gossip.now_ms().saturating_sub(silence_max.as_millis() as u64);
    let running = || {
        let records = rings.records(INGESTER_RING).filter(|record| record.seen_ms >= oldest_ms);
        records.filter(|record| !matches!(record.instance.state, State::Leaving | State::Left))
    };
    let are_ready = running().any(|record| record.instance.state == State::Active);
    let counted = || running().filter(|record| !are_ready || record.instance.state == State::Active);
    let started_ms = |record: &Record| match record.instance.incarnation {
        Some(incarnation) if incarnation == shared.identity.incarnation => assembled_ms,
        other => other.map_or(0, |incarnation| incarnation.started_ms),
    };
    let nanos = |ms: u64| i64::try_from(ms).unwrap_or(i64::MAX).saturating_mul(1_000_000);
    let (since, seen) = (counted().map(started_ms).min()?, counted().map(|record| record.seen_ms).max()?);
    Some(Ingesters { since: nanos(since), seen: nanos(seen), are_ready })
}

/// Lists the failed `deliveries` first.
fn describe(mut deliveries: Vec<(TenantId, Delivery)>) -> String {
    if deliveries.is_empty() {
        return "This ruler has sent none. Each ruler shows its own.".to_owned();
    }
    deliveries.sort_by_key(|(tenant, delivery)| (delivery.accepted, tenant.clone()));
    let sentence = |(tenant, it): &(TenantId, Delivery)| {
        let backlog = match (it.waiting, it.given_up.iter().map(|rule| rule.messages).sum::<u64>()) {
            (0, 0) => String::new(),
            (waiting, given_up) => format!(" (messages waiting: {waiting}, given up: {given_up})"),
        };
        format!("{} of {tenant}, at {}: {}{backlog}.", it.receiver, it.time, it.result)
    };
    let more = deliveries.len().saturating_sub(DELIVERIES_MAX);
    let shown = deliveries.iter().take(DELIVERIES_MAX).map(sentence);
    shown.chain((more > 0).then(|| format!("There are {more} more."))).collect::<Vec<_>>().join(" ")
}

/// URL for the ruler's queries: the configured frontend, or else this process.
fn frontend_url(shared: &Shared) -> String {
    let prefix = &shared.config.server.http_path_prefix;
    let address = match shared.config.ruler.evaluation.query_frontend.address.as_str() {
        "" => &shared.identity.http,
        address => address,
    };
    let url =
        if address.contains("://") { address.to_owned() } else { format!("{}://{address}", shared.dialer.scheme()) };
    let has_path = url.split_once("://").is_some_and(|(_, rest)| rest.trim_end_matches('/').contains('/'));
    if has_path { url } else { format!("{}{prefix}", url.trim_end_matches('/')) }
}
