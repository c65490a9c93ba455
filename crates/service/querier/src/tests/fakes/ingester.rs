//! A fake ingester with fixed rows and injectable failures.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use futures::StreamExt;
use parking_lot::Mutex;
use skald_logql::demoted;
use skald_model::{CommitVector, LabelTexts, Labels, Rows, RowsBuilder, StreamRange};
use skald_wire::{
    RpcError,
    api::{IngesterApi, RpcStream},
    labels_to_bytes, pb,
};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use super::{TENANT, memory_sections::MemoryObject};

/// Behaviour of the fake.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    Alive,
    Dead,
    /// Responses fail midway.
    Breaks,
    Hangs,
    /// Delays every call.
    Slow(Duration),
    /// Hangs once it has sent the first message of a response.
    HangsMidway,
    /// Pauses after the first message of a response, but serves other calls meanwhile.
    PausesMidway(Duration),
    /// Serves queries, but hangs on tails.
    HangsTails,
}

pub(super) type Caller = (Option<Arc<str>>, Option<Arc<str>>);

pub(super) struct FakeIngester {
    pub(super) rows: Mutex<Rows>,
    /// If set, it is offered in place of `rows`.
    pub(super) encoded: Mutex<Option<MemoryObject>>,
    need: CommitVector,
    pub(super) mode: Mutex<Mode>,
    /// Request id and trace context of the last query.
    pub(super) last_caller: Mutex<Caller>,
    /// Number of queries that are hanging.
    pub(super) hanging: AtomicUsize,
    /// Senders of the open tails.
    pub(super) tails: Mutex<Vec<mpsc::Sender<Result<pb::TailPart, RpcError>>>>,
}

impl FakeIngester {
    /// Creates an ingester that has `rows` in memory and has flushed up to `need`.
    pub(super) fn new(rows: Rows, need: CommitVector) -> Self {
        Self {
            rows: Mutex::new(rows),
            encoded: Mutex::default(),
            need,
            mode: Mutex::new(Mode::Alive),
            last_caller: Mutex::default(),
            hanging: AtomicUsize::new(0),
            tails: Mutex::default(),
        }
    }

    async fn check(&self) -> Result<(), RpcError> {
        let mode = *self.mode.lock();
        match mode {
            Mode::Dead => return Err(RpcError::Unavailable("dead".into())),
            Mode::Hangs => {
                let _guard = Hanging::new(&self.hanging);
                std::future::pending::<()>().await;
            }
            Mode::Slow(delay) => tokio::time::sleep(delay).await,
            _ => {}
        }
        Ok(())
    }

    /// Returns the time between the first message of a response and the others.
    fn pause_midway(&self) -> Option<Duration> {
        let mut mode = self.mode.lock();
        match *mode {
            Mode::PausesMidway(pause) => Some(pause),
            Mode::HangsMidway => {
                *mode = Mode::Hangs;
                Some(Duration::MAX)
            }
            _ => None,
        }
    }

    /// Rows of the selection, sorted.
    fn select(&self, selection: &pb::Selection) -> Rows {
        if selection.tenant != TENANT {
            return Rows::default();
        }
        let matchers = skald_logql::parse_matchers_allow_empty(&selection.matchers).unwrap();
        let rows = self.rows.lock();
        let mut chosen = Vec::new();
        for (labels, range) in rows.streams() {
            if demoted::may_match(&matchers, labels) {
                let inside = |i: &usize| (selection.from_ns..selection.to_ns).contains(&rows.timestamps[*i]);
                chosen.extend(range.filter(inside).map(|i| i as u32));
            }
        }
        demoted::keep_matching(&matchers, rows.gather(&chosen))
    }
}

/// Returns `rows` under their original streams.
fn restored(rows: &Rows) -> Rows {
    let mut builder = RowsBuilder::new();
    for (stored, range) in rows.streams() {
        for (labels, indexes) in demoted::restore(stored, &rows.metadata, range.start as u32..range.end as u32) {
            indexes.into_iter().for_each(|row| builder.push_row(&labels, rows, row as usize));
        }
    }
    builder.finish()
}

/// Guard that counts one hanging query.
struct Hanging<'a>(&'a AtomicUsize);

impl<'a> Hanging<'a> {
    fn new(count: &'a AtomicUsize) -> Self {
        count.fetch_add(1, Ordering::Relaxed);
        Self(count)
    }
}

impl Drop for Hanging<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

#[async_trait]
impl IngesterApi for FakeIngester {
    async fn push(&self, _: pb::PushBatches) -> Result<pb::PushOutcome, RpcError> {
        Err(RpcError::Invalid("not here".into()))
    }

    async fn push_frames(&self, _: pb::FramePush) -> Result<pb::PushOutcome, RpcError> {
        Err(RpcError::Invalid("not here".into()))
    }

    async fn confirm(&self, _: pb::ConfirmRequest) -> Result<pb::ConfirmResponse, RpcError> {
        unreachable!("only ingesters ask")
    }

    async fn query(&self, request: pb::QueryRows) -> Result<RpcStream<pb::QueryRowsPart>, RpcError> {
        self.check().await?;
        *self.last_caller.lock() = (skald_server::current_request_id(), skald_server::current_traceparent());
        let pause = self.pause_midway();
        if let Some(object) = self.encoded.lock().as_ref().filter(|_| request.sections) {
            let first = pb::QueryRowsPart {
                need: Some((&self.need).into()),
                sections: object.sections.clone(),
                ..Default::default()
            };
            return Ok(futures::stream::iter([Ok(first)]).boxed());
        }
        let rows = self.select(&request.selection.unwrap());
        let shard = request.streams.as_ref().map_or(StreamRange::all(), |streams| streams.try_into().unwrap());
        let in_shard = rows.streams().filter(|(labels, _)| shard.contains(labels)).flat_map(|(_, range)| range);
        let rows = rows.gather(&in_shard.map(|row| row as u32).collect::<Vec<_>>());
        let has_altered = rows.streams().any(|(labels, _)| demoted::is_altered(labels));
        let has_altered_streams = Some(has_altered);
        let rows = if request.lines { rows } else { demoted::stubs(&rows, request.metadata) };
        let times = rows.timestamps.iter().map(|t| pb::TimeRange { from_ns: *t, to_ns: t + 1 }).collect();
        let need = Some(pb::CommitVector::from(&self.need));
        let mut parts = vec![Ok(pb::QueryRowsPart {
            need,
            rows: Bytes::new(),
            times,
            has_altered_streams,
            ..pb::QueryRowsPart::default()
        })];
        // Send several parts, so that streams span parts.
        for start in (0..rows.len()).step_by(100) {
            let part = rows.slice(start..(start + 100).min(rows.len()));
            parts.push(Ok(pb::QueryRowsPart { rows: part.encode(), ..pb::QueryRowsPart::default() }));
        }
        if *self.mode.lock() == Mode::Breaks {
            parts.truncate(2);
            parts.push(Err(RpcError::Unavailable("connection lost".into())));
        }
        let parts = futures::stream::iter(parts).enumerate().then(move |(number, part)| async move {
            if let Some(pause) = pause.filter(|_| number == 1) {
                tokio::time::sleep(pause).await;
            }
            part
        });
        Ok(parts.boxed())
    }

    async fn read_section(&self, request: pb::SectionRanges) -> Result<pb::SectionBytes, RpcError> {
        self.check().await?;
        self.encoded.lock().as_mut().unwrap().read(&request)
    }

    async fn tenants(&self, _: pb::TenantsRequest) -> Result<pb::TenantList, RpcError> {
        self.check().await?;
        let tenants = if self.rows.lock().is_empty() { Vec::new() } else { vec![skald_ring::tenant_key(TENANT)] };
        Ok(pb::TenantList {
            need: Some((&self.need).into()),
            version: 1,
            tenants,
            is_complete: true,
            names: Vec::new(),
        })
    }

    async fn streams(&self, selection: pb::Selection) -> Result<pb::StreamsResponse, RpcError> {
        self.check().await?;
        let rows = restored(&self.select(&selection));
        let info = |(labels, range): (&Labels, std::ops::Range<usize>)| pb::StreamInfo {
            labels: labels_to_bytes(labels),
            rows: range.len() as u64,
            bytes: range.clone().map(|i| rows.lines.get(i).len() as u64).sum(),
            min_ns: rows.timestamps[range.start],
            max_ns: rows.timestamps[range.end - 1],
        };
        let need = Some(pb::CommitVector::from(&self.need));
        let Some(wanted) = selection.labels else {
            return Ok(pb::StreamsResponse { need, streams: rows.streams().map(info).collect(), ..Default::default() });
        };
        let all_have_label = rows.streams().all(|(labels, _)| labels.get(&wanted.name).is_some());
        let (mut texts, mut unsure) = (LabelTexts::of(&wanted.name), Vec::new());
        for (labels, range) in rows.streams() {
            match rows.timestamps[range.end - 1] >= wanted.seen_from_ns {
                true => texts.add(labels),
                false => unsure.push(info((labels, range))),
            }
        }
        Ok(pb::StreamsResponse { need, streams: unsure, labels: texts.into_sorted(), all_have_label, reliance: None })
    }

    async fn bounds(&self, _: pb::BoundsRequest) -> Result<pb::BoundsResponse, RpcError> {
        self.check().await?;
        let rows = self.rows.lock();
        let range = rows.time_range();
        let arrivals = rows.timestamps.iter().zip(&rows.arrivals);
        let last = arrivals.map(|(&time, &number)| pb::Arrival { from_ns: time, to_ns: time + 1, number }).collect();
        let mut sums = skald_model::RowSums::default();
        rows.streams().for_each(|(labels, range)| sums.add(labels, &rows, range));
        Ok(pb::BoundsResponse {
            sums: Some(pb::UnflushedSums { sums: vec![sums.encode().into()], unsummed: Vec::new() }),
            need: Some(pb::CommitVector::from(&self.need)),
            any: range.is_some(),
            min_ns: range.map_or(0, |r| r.0.0),
            max_ns: range.map_or(0, |r| r.1.0),
            reliance: None,
            arrivals: Some(pb::Arrivals { epoch: 1, last }),
        })
    }

    async fn tail(&self, _: pb::TailRequest) -> Result<RpcStream<pb::TailPart>, RpcError> {
        self.check().await?;
        if *self.mode.lock() == Mode::HangsTails {
            return std::future::pending().await;
        }
        let (sender, parts) = mpsc::channel(16);
        self.tails.lock().push(sender);
        Ok(ReceiverStream::new(parts).boxed())
    }
}
