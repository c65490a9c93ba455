//! Runs queries on all servers: once to compare the answers, then in rounds to measure them.

use std::{ops::Range, time::Duration};

use anyhow::{Context, Result, ensure};

use super::{
    answer::Answer,
    peer::{self, Peer},
    suite::Query,
};

/// Most runs of a query on one server in one round.
const RUNS_MAX: usize = 100;
/// Pause before a meter is read. The kernel updates a thread's clock when the thread goes to sleep.
const CLOCK_DELAY: Duration = Duration::from_millis(1);

#[derive(Clone, Copy)]
pub(super) struct Repetition {
    pub(super) rounds: u32,
    /// CPU time after which a server stops repeating a query in a round.
    pub(super) sample: Duration,
}

pub(super) struct QueryCost {
    pub(super) group: Option<String>,
    pub(super) title: String,
    /// CPU-milliseconds of one run, by round and then by server.
    pub(super) rounds: Vec<Vec<f64>>,
}

/// An answer that differs from the first server's.
pub(super) struct Difference {
    pub(super) server: usize,
    /// The group of the query.
    pub(super) group: Option<String>,
    pub(super) description: String,
}

/// Describes every answer that differs from the first server's.
pub(super) async fn compare(peers: &[Peer], queries: &[Query], range: &Range<i64>) -> Result<Vec<Difference>> {
    eprintln!("comparing answers");
    let mut differences = Vec::new();
    for query in queries {
        let mut is_empty = true;
        for text in &query.texts {
            let mut answers = Vec::new();
            for peer in peers {
                let range = &query.range(range, peer.address.product);
                let body = peer.query(text, &query.form, range).await.with_context(|| query.title.clone())?;
                answers
                    .push(Answer::read(peer.address.product, &query.form, &body).with_context(|| query.title.clone())?);
            }
            is_empty &= answers[0].is_empty();
            for (server, answer) in answers.iter().enumerate().skip(1) {
                if let Some(difference) = answer.difference(&answers[0], query.check) {
                    let description = format!("{}: {} has {difference}", query.title, peers[server].address.name);
                    differences.push(Difference { server, group: query.group.clone(), description });
                }
            }
        }
        if is_empty {
            eprintln!("empty answer: {}", query.title);
        }
    }
    Ok(differences)
}

pub(super) async fn measure(
    peers: &[Peer],
    queries: &[Query],
    range: &Range<i64>,
    repetition: Repetition,
) -> Result<Vec<QueryCost>> {
    let mut costs: Vec<QueryCost> = queries
        .iter()
        .map(|query| QueryCost { group: query.group.clone(), title: query.title.clone(), rounds: Vec::new() })
        .collect();
    for round in 1..=repetition.rounds {
        eprintln!("querying, round {round} of {}", repetition.rounds);
        for (query, cost) in queries.iter().zip(&mut costs) {
            let run = async |peer: &Peer| {
                for text in &query.texts {
                    peer.query(text, &query.form, &query.range(range, peer.address.product)).await?;
                }
                Ok(())
            };
            let sampled = sample(peers, run, repetition.sample, round as usize).await;
            cost.rounds.push(sampled.with_context(|| query.title.clone())?);
        }
    }
    Ok(costs)
}

/// Calls `run` with the servers in turn until each has used `enough`. Returns their mean CPU-milliseconds.
pub(super) async fn sample(
    peers: &[Peer],
    run: impl AsyncFn(&Peer) -> Result<()>,
    enough: Duration,
    first_turn: usize,
) -> Result<Vec<f64>> {
    let mut seconds = vec![0.0; peers.len()];
    let mut runs = vec![0; peers.len()];
    for turn in first_turn..first_turn + RUNS_MAX {
        for (index, peer) in peer::in_turn(peers, turn) {
            if seconds[index] > enough.as_secs_f64() {
                continue;
            }
            let meter = peer.meter()?;
            run(peer).await?;
            tokio::time::sleep(CLOCK_DELAY).await;
            seconds[index] += meter.cpu_seconds()?;
            runs[index] += 1;
        }
    }
    for (peer, seconds) in peers.iter().zip(&seconds) {
        ensure!(*seconds > 0.0, "{} used no CPU time: check its pids", peer.address.name);
    }
    Ok(seconds.iter().zip(runs).map(|(seconds, runs)| seconds * 1e3 / f64::from(runs)).collect())
}
