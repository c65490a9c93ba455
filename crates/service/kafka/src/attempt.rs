//! One attempt to store consecutive records of a partition, with one push per tenant.

use std::{collections::HashMap, sync::Arc, time::Duration};

use futures::{StreamExt, stream};
use skald_http_formats::push::IngestError;
use skald_model::{TenantId, Timestamp};
use skald_runtime::blocking;
use tokio::time::{Instant, timeout_at};

use crate::{
    batch::Batch,
    mapping::{Entry, Mapping, Record, Skip},
    shared::Shared,
};

/// Timeout of an attempt. Full buffers can stop the poll loop for twice as long, which must stay below
/// `max.poll.interval.ms` (five minutes).
const TIMEOUT: Duration = Duration::from_secs(30);

/// Number of tenants that one attempt pushes concurrently.
const CONCURRENT_TENANTS_MAX: usize = 16;

/// For each tenant that is ahead of the partition's offset, the offset below which its records are stored.
///
/// Retries omit these records. Otherwise they would count against the rate limits again, and two limited tenants in one
/// partition might never succeed in the same attempt.
pub(crate) type StoredBelow = HashMap<TenantId, i64>;

/// Result of an attempt.
pub(crate) struct Outcome {
    /// The offset to commit. Every record before it is stored or skipped.
    pub(crate) next: i64,
    pub(crate) stored_below: StoredBelow,
    /// Reason why the records from `next` on must be retried.
    pub(crate) error: Option<String>,
}

impl Outcome {
    /// The outcome of an attempt that stored nothing from `offset` on.
    pub(crate) fn failed(offset: i64, error: String) -> Self {
        Self { next: offset, stored_below: StoredBelow::new(), error: Some(error) }
    }
}

/// The records of an attempt, after mapping.
#[derive(Default)]
struct Mapped {
    tenants: HashMap<TenantId, Vec<Entry>>,
    skipped: Vec<(i64, Option<TenantId>, Skip)>,
}

/// The first record of a tenant that is not stored, and the reason.
struct Failure {
    offset: i64,
    error: String,
}

/// Stores `records`, which must not be empty.
pub(crate) async fn run(
    shared: Arc<Shared>,
    mapping: Arc<Mapping>,
    records: Vec<Record>,
    mut stored_below: StoredBelow,
) -> Outcome {
    let (first, end) = (records[0].offset, records[records.len() - 1].offset + 1);
    let deadline = Instant::now() + TIMEOUT;
    let (now, body_bytes_max, own) = (Timestamp(shared.clock.now_ns()), shared.body_bytes_max, Arc::clone(&mapping));
    let Mapped { tenants, skipped } = match blocking(move || map(&own, records, now, body_bytes_max)).await {
        Ok(mapped) => mapped,
        Err(error) => return Outcome::failed(first, error.to_string()),
    };
    let mut pushes = Vec::with_capacity(tenants.len());
    for (tenant, mut entries) in tenants {
        if let Some(&below) = stored_below.get(&tenant) {
            entries.retain(|entry| entry.offset >= below);
        }
        let (shared, batch) = (&*shared, Batch::new(Arc::clone(&mapping), entries));
        pushes.push(async move { (push(shared, &tenant, batch, deadline).await, tenant) });
    }
    let (mut next, mut error) = (end, None);
    for (result, tenant) in stream::iter(pushes).buffer_unordered(CONCURRENT_TENANTS_MAX).collect::<Vec<_>>().await {
        let below = stored_below.entry(tenant).or_default();
        *below = result.as_ref().map_or_else(|failure| failure.offset, |()| end).max(*below);
        if let Some(failure) = result.err().filter(|failure| failure.offset < next) {
            (next, error) = (failure.offset, Some(failure.error));
        }
    }
    stored_below.retain(|_, below| *below > next);
    // The later ones are read again, and counted then.
    for (offset, tenant, reason) in skipped.into_iter().filter(|&(offset, ..)| offset < next) {
        skip(&shared, &mapping, tenant.as_ref(), offset, &reason);
    }
    Outcome { next, stored_below, error }
}

fn map(mapping: &Mapping, records: Vec<Record>, now: Timestamp, body_bytes_max: usize) -> Mapped {
    let mut mapped = Mapped::default();
    for record in &records {
        match mapping.entry(record, now, body_bytes_max) {
            Ok((tenant, entry)) => mapped.tenants.entry(tenant).or_default().push(entry),
            Err(reason) => mapped.skipped.push((record.offset, mapping.tenant_of_skipped(record), reason)),
        }
    }
    mapped
}

/// Stores one tenant's records in order. Splits them until each part is within the limits on size and memory.
async fn push(shared: &Shared, tenant: &TenantId, batch: Batch, deadline: Instant) -> Result<(), Failure> {
    let mut parts = vec![batch];
    while let Some(part) = parts.pop() {
        let Some(offset) = part.entries().first().map(|entry| entry.offset) else { continue };
        let part = Arc::new(part);
        let mapping = part.mapping();
        let result = timeout_at(deadline, shared.sink.ingest(tenant, &mapping.topic, part.clone())).await;
        match result.unwrap_or_else(|_| Err(IngestError::Retryable("the push timed out".to_owned()))) {
            Ok(()) => {
                let unreadable = part.take_unreadable();
                // The series exists before the first loss, so that `increase()` can see it.
                shared.metrics.records(&mapping.topic, "expired", 0);
                shared.metrics.records(&mapping.topic, "processed", part.entries().len() - unreadable.len());
                unreadable
                    .into_iter()
                    .for_each(|offset| skip(shared, mapping, Some(tenant), offset, &Skip::Unreadable));
            }
            Err(IngestError::TooLarge(text)) => match part.split() {
                Some((first, second)) => parts.extend([second, first]),
                None => skip(shared, mapping, Some(tenant), offset, &Skip::TooLarge(text)),
            },
            Err(IngestError::Retryable(error)) => return Err(Failure { offset, error }),
        }
    }
    Ok(())
}

/// Counts and logs a record that can never be stored.
fn skip(shared: &Shared, mapping: &Mapping, tenant: Option<&TenantId>, offset: i64, reason: &Skip) {
    let Mapping { topic, partition, .. } = mapping;
    shared.metrics.records(topic, reason.label(), 1);
    shared.sink.skipped(tenant, reason);
    // Tombstones are a normal part of compacted topics.
    if *reason != Skip::Tombstone {
        let kind = format_args!("{} {topic}", reason.label());
        shared.errors.warn(kind, format_args!("skipping the record {topic}-{partition}@{offset}: {reason}"));
    }
}
