//! Pushes the same bodies to all servers, and measures the cost of storing them.

use std::{fs, path::Path, time::Duration};

use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use skald_bench_corpus::{Pods, Sources};

use super::{
    address::{Address, Product},
    folder::Folder,
    meter::Meter,
    peer::{self, Peer},
};
use crate::{
    push::{self, Body, Plan},
    server, storage,
};

/// Number of bodies that one server takes before the next has its turn.
const BODIES_PER_TURN: usize = 8;

/// Pushes that are later than this are no longer in real time.
const LAG_MAX: Duration = Duration::from_secs(30);

pub(super) enum Corpus<'a> {
    Mixed,
    Sources(&'a Sources),
    Pods(Pods),
    Folder(&'a Folder),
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

impl Corpus<'_> {
    fn body(&self, plan: &Plan, index: u64) -> Result<Body> {
        match self {
            Self::Mixed => push::body(plan, index),
            Self::Sources(sources) => push::body_of_sources(sources, plan, index),
            Self::Pods(pods) => {
                push::body_of_streams(pods.slice(start_of(plan, index)..start_of(plan, index + 1)), plan.start)
            }
            Self::Folder(folder) => push::body_of_streams(folder.slice(index), plan.start),
        }
    }

    /// Returns the value of `$id` in the queries of generated lines.
    pub(super) fn identifier(&self, plan: &Plan) -> Result<Option<String>> {
        let middle = plan.bodies / 2;
        match self {
            Self::Mixed | Self::Sources(_) => push::identifier(&self.body(plan, middle)?).map(Some),
            Self::Pods(pods) => Ok(Some(pods.job_at(start_of(plan, middle)))),
            Self::Folder(_) => Ok(None),
        }
    }

    fn connections(&self) -> usize {
        match self {
            Self::Mixed => 4,
            // Successive bodies share streams, so concurrent pushes would reorder their lines.
            Self::Sources(_) | Self::Pods(_) | Self::Folder(_) => 1,
        }
    }
}

/// Nanoseconds from the start of the plan to that of body number `index`.
fn start_of(plan: &Plan, index: u64) -> u64 {
    (plan.span as u128 * 1_000_000_000 * u128::from(index) / u128::from(plan.bodies)) as u64
}

/// Pushes the plan's bodies, and returns the bytes of their lines.
pub(super) async fn push(peers: &[Peer], corpus: &Corpus<'_>, plan: &Plan) -> Result<u64> {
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

/// Pushes the lines of each second once it has passed, as agents do, and returns their bytes. The plan starts now.
pub(super) async fn push_in_real_time(peers: &[Peer], folder: &Folder, plan: &Plan) -> Result<u64> {
    eprintln!("pushing for {} seconds", plan.span);
    let mut seconds = tokio::time::interval(Duration::from_secs(1));
    seconds.tick().await;
    let mut line_bytes = 0;
    for second in 0..plan.span as u64 {
        let body = push::body_of_streams(folder.second(second), plan.start)?;
        let lag = seconds.tick().await.elapsed();
        ensure!(lag < LAG_MAX, "the servers cannot keep up with this rate: raise --real-time, or lower --megabytes");
        line_bytes += body.line_bytes;
        for (_, peer) in peer::in_turn(peers, second as usize).filter(|_| body.lines > 0) {
            peer.pusher.push_all(vec![body.clone()], 1).await.with_context(|| peer.address.name.clone())?;
        }
    }
    Ok(line_bytes)
}

/// Runs `pushes`, flushes and compacts, and returns the cost for each server.
pub(super) async fn store(
    peers: &[Peer],
    plan: &Plan,
    pushes: impl Future<Output = Result<u64>>,
) -> Result<Vec<WriteCost>> {
    peers.iter().flat_map(|peer| &peer.address.pids).try_for_each(|&pid| server::reset_peak(pid))?;
    // A meter also runs during the turns of other servers, so that it counts background work.
    let meters: Vec<_> = peers.iter().map(Peer::meter).collect::<Result<_>>()?;
    let line_bytes = pushes.await?;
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
    peer.compact(plan.start..plan.start + plan.span).await?;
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

async fn live_bytes(bucket: &Path) -> Result<u64> {
    let read = |key: &str| Ok(fs::read(bucket.join(key)).with_context(|| format!("no object {key}"))?.into());
    storage::live_bytes(&server::files(bucket)?, read).await
}
