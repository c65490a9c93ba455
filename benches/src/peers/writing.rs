//! Pushes the same bodies to all servers, and measures the cost of storing them.

use std::{fs, path::Path, sync::Arc};

use anyhow::{Context, Result};
use futures::future::try_join_all;
use skald_bench_corpus::Sources;
use skald_blob::{BlobStore, MemoryStore};

use super::{
    address::{Address, Product},
    meter::Meter,
    peer::{self, Peer},
};
use crate::{
    push::{self, Body, Plan},
    server, storage,
};

/// Number of bodies that one server takes before the next has its turn.
const BODIES_PER_TURN: usize = 8;

pub(super) enum Corpus {
    Mixed,
    Sources(Sources),
}

/// One server's cost of writing in one round.
pub(super) struct WriteCost {
    pub(super) line_bytes: u64,
    pub(super) cpu_seconds_to_flush: f64,
    pub(super) cpu_seconds_to_compact: f64,
    /// Sum of the peaks of the processes.
    pub(super) peak_mib: f64,
    /// Size of this round and all earlier ones, if the directory is known.
    pub(super) stored_bytes: Option<u64>,
}

impl Corpus {
    pub(super) fn body(&self, plan: &Plan, index: u64) -> Result<Body> {
        match self {
            Self::Mixed => push::body(plan, index),
            Self::Sources(sources) => push::body_of_sources(sources, plan, index),
        }
    }

    fn connections(&self) -> usize {
        match self {
            Self::Mixed => 4,
            // Every body has the same streams, so concurrent pushes would reorder their lines.
            Self::Sources(_) => 1,
        }
    }
}

/// Pushes the plan's bodies, and returns the bytes of their lines.
pub(super) async fn push(peers: &[Peer], corpus: &Corpus, plan: &Plan) -> Result<u64> {
    eprintln!("pushing {} bodies", plan.bodies);
    let mut line_bytes = 0;
    for (turn, first) in (0..plan.bodies).step_by(BODIES_PER_TURN).enumerate() {
        let indexes = (first..plan.bodies).take(BODIES_PER_TURN);
        let bodies: Vec<Body> = indexes.map(|index| corpus.body(plan, index)).collect::<Result<_>>()?;
        line_bytes += bodies.iter().map(|body| body.line_bytes).sum::<u64>();
        for (_, peer) in peer::in_turn(peers, turn) {
            let pushed = peer.pusher.push_all(bodies.clone(), corpus.connections()).await;
            pushed.with_context(|| peer.address.name.clone())?;
        }
    }
    Ok(line_bytes)
}

/// Pushes, flushes and compacts, and returns the cost for each server.
pub(super) async fn store(peers: &[Peer], corpus: &Corpus, plan: &Plan) -> Result<Vec<WriteCost>> {
    peers.iter().flat_map(|peer| &peer.address.pids).try_for_each(|&pid| server::reset_peak(pid))?;
    // A meter also runs during the turns of other servers, so that it counts background work.
    let meters: Vec<_> = peers.iter().map(Peer::meter).collect::<Result<_>>()?;
    let line_bytes = push(peers, corpus, plan).await?;
    // All are flushed first, so that no compaction runs beside another server's background work.
    try_join_all(peers.iter().map(Peer::flush)).await?;
    // A compaction cannot be cut into turns. Builds of one product run theirs at once, and so meet the same cores.
    let metered: Vec<(&Peer, Meter)> = peers.iter().zip(meters).collect();
    let mut costs = Vec::new();
    for builds in metered.chunk_by(|(a, _), (b, _)| a.address.product == b.address.product) {
        costs.extend(try_join_all(builds.iter().map(|(peer, meter)| compact(peer, meter, plan, line_bytes))).await?);
    }
    Ok(costs)
}

async fn compact(peer: &Peer, meter: &Meter, plan: &Plan, line_bytes: u64) -> Result<WriteCost> {
    let cpu_seconds_to_flush = meter.cpu_seconds()?;
    peer.compact(plan.start).await?;
    let cpu_seconds_to_compact = meter.cpu_seconds()?;
    let peak_mib = peer.address.pids.iter().map(|&pid| Ok(server::resident_mib(pid)?.1)).sum::<Result<_>>()?;
    let stored_bytes = stored_bytes(&peer.address).await?;
    Ok(WriteCost { line_bytes, cpu_seconds_to_flush, cpu_seconds_to_compact, peak_mib, stored_bytes })
}

async fn stored_bytes(address: &Address) -> Result<Option<u64>> {
    let Some(directory) = &address.data else { return Ok(None) };
    Ok(Some(match address.product {
        Product::Skald => live_bytes(&directory.join("objects")).await?,
        Product::Loki | Product::VictoriaLogs => server::stored(directory)?.1,
    }))
}

/// Size of Skald's catalog and live segments. Replaced objects stay in the bucket for a grace period, and do not count.
async fn live_bytes(bucket: &Path) -> Result<u64> {
    let catalog = Arc::new(MemoryStore::new());
    let mut bytes = 0;
    let mut pending = vec![bucket.join("cat")];
    while let Some(path) = pending.pop() {
        if path.is_dir() {
            for entry in fs::read_dir(&path)? {
                pending.push(entry?.path());
            }
        } else {
            let object = fs::read(&path).with_context(|| format!("cannot read {}", path.display()))?;
            bytes += object.len() as u64;
            catalog.put(&path.strip_prefix(bucket)?.to_string_lossy(), object.into()).await?;
        }
    }
    for key in storage::live_segments(catalog).await? {
        bytes += fs::metadata(bucket.join(&*key)).with_context(|| format!("no object {key}"))?.len();
    }
    Ok(bytes)
}
