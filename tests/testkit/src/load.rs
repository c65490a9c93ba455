//! A background load that records acknowledged lines in an oracle.
//!
//! Every line has a unique number (`n=<number>`), so lost and duplicated lines can be identified. An unacknowledged
//! push may or may not be stored, so each of its lines may appear at most once.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use anyhow::{Result, ensure};
use parking_lot::Mutex;
use tokio::task::JoinHandle;

use crate::client::{Client, Line};

/// Attempts before a batch counts as unacknowledged. With the client's backoff they take half a minute.
const ATTEMPTS: usize = 40;

/// Lines per push.
const BATCH: usize = 20;

/// Streams that the load is spread over.
pub const STREAMS: usize = 12;

/// Pause between pushes. It gives several hundred lines a second, which a debug build handles on one core.
const PACE: Duration = Duration::from_millis(30);

#[derive(Default)]
struct Outcomes {
    acknowledged: BTreeSet<Line>,
    /// Sent, perhaps stored, never acknowledged.
    uncertain: BTreeSet<Line>,
}

/// A running load.
pub struct Load {
    outcomes: Arc<Mutex<Outcomes>>,
    stop: Arc<AtomicBool>,
    task: JoinHandle<Result<()>>,
    start: i64,
}

/// Nanoseconds since the epoch.
pub fn now() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("the clock is past 1970").as_nanos() as i64
}

impl Load {
    /// Starts pushing.
    pub fn start(client: Client) -> Self {
        let outcomes = Arc::new(Mutex::new(Outcomes::default()));
        let stop = Arc::new(AtomicBool::new(false));
        let start = now();
        let task = tokio::spawn(push_until(client, Arc::clone(&outcomes), Arc::clone(&stop)));
        Self { outcomes, stop, task, start }
    }

    /// A lower bound on the timestamp of the first line.
    pub fn start_time(&self) -> i64 {
        self.start
    }

    /// Number of lines acknowledged so far.
    pub fn acknowledged(&self) -> usize {
        self.outcomes.lock().acknowledged.len()
    }

    /// Waits until `more` further lines have been acknowledged.
    pub async fn wait_for(&self, more: usize, timeout: Duration) -> Result<()> {
        let target = self.acknowledged() + more;
        let reached = async {
            while self.acknowledged() < target {
                tokio::time::sleep(PACE).await;
            }
        };
        let within = tokio::time::timeout(timeout, reached).await.is_ok();
        ensure!(within, "only {} of {target} lines were acknowledged within {timeout:?}", self.acknowledged());
        Ok(())
    }

    /// Returns an oracle of the lines acknowledged so far, all of which a later query must return.
    pub fn snapshot(&self) -> Oracle {
        let outcomes = self.outcomes.lock();
        let (acknowledged, uncertain) = (outcomes.acknowledged.clone(), outcomes.uncertain.clone());
        Oracle { start: self.start, until: now(), acknowledged, uncertain }
    }

    /// Stops pushing and returns the final oracle.
    pub async fn finish(self) -> Result<Oracle> {
        self.stop.store(true, Ordering::Relaxed);
        self.task.await??;
        let outcomes = std::mem::take(&mut *self.outcomes.lock());
        Ok(Oracle {
            start: self.start,
            until: now(),
            acknowledged: outcomes.acknowledged,
            uncertain: outcomes.uncertain,
        })
    }
}

async fn push_until(client: Client, outcomes: Arc<Mutex<Outcomes>>, stop: Arc<AtomicBool>) -> Result<()> {
    let mut number = 0;
    while !stop.load(Ordering::Relaxed) {
        let stream = (number / BATCH % STREAMS).to_string();
        let lines = {
            // Read the clock under the lock, so that a snapshot holds every line up to its own time.
            let mut outcomes = outcomes.lock();
            let time = now();
            let line = |i| format!("level=info n={} stream={stream} msg=\"load\"", number + i);
            let lines: Vec<_> = (0..BATCH).map(|i| Line { timestamp: time, text: line(i) }).collect();
            // The lines are uncertain until the response arrives, but a concurrent query may see them.
            outcomes.uncertain.extend(lines.iter().cloned());
            lines
        };
        number += BATCH;
        if client.push(&[("app", "load"), ("stream", &stream)], &lines, ATTEMPTS).await? {
            let mut outcomes = outcomes.lock();
            for line in lines {
                outcomes.uncertain.remove(&line);
                outcomes.acknowledged.insert(line);
            }
        }
        tokio::time::sleep(PACE).await;
    }
    Ok(())
}

/// The lines that queries must return.
#[derive(Clone, Debug)]
pub struct Oracle {
    start: i64,
    /// Time of the snapshot. The sets hold every earlier line and no later one.
    until: i64,
    acknowledged: BTreeSet<Line>,
    uncertain: BTreeSet<Line>,
}

impl Oracle {
    /// Number of acknowledged lines.
    pub fn len(&self) -> usize {
        self.acknowledged.len()
    }

    /// Returns whether no line was acknowledged.
    pub fn is_empty(&self) -> bool {
        self.acknowledged.is_empty()
    }

    /// Checks that a query returns every acknowledged line exactly once, and no line that was never pushed.
    pub async fn check_lines(&self, client: &Client) -> Result<()> {
        let lines = client.lines(r#"{app="load"}"#, self.start, self.until + 1, 1000).await?;
        let mut counts: BTreeMap<&Line, usize> = BTreeMap::new();
        lines.iter().for_each(|line| *counts.entry(line).or_default() += 1);
        let duplicates: Vec<_> = counts.iter().filter(|(_, n)| **n > 1).take(5).collect();
        ensure!(duplicates.is_empty(), "lines came back more than once, the first: {duplicates:?}");
        let missing: Vec<_> = self.acknowledged.iter().filter(|l| !counts.contains_key(l)).collect();
        let total = self.acknowledged.len();
        ensure!(
            missing.is_empty(),
            "{} of {total} acknowledged lines are missing, the first: {:?}",
            missing.len(),
            missing[0]
        );
        let was_pushed = |l: &Line| self.acknowledged.contains(l) || self.uncertain.contains(l);
        let unexpected = lines.iter().find(|l| !was_pushed(l));
        ensure!(unexpected.is_none(), "a line came back that was never pushed: {unexpected:?}");
        Ok(())
    }

    /// Compares `count_over_time` and `bytes_over_time` with the oracle. Uncertain lines may or may not be counted.
    pub async fn check_counts(&self, client: &Client) -> Result<()> {
        let seconds = (self.until - self.start) / 1_000_000_000 + 60;
        let rows = |set: &BTreeSet<Line>| set.len() as f64;
        let bytes = |set: &BTreeSet<Line>| set.iter().map(|l| l.text.len()).sum::<usize>() as f64;
        let query = async |function: &str| {
            client.instant(&format!(r#"sum({function}({{app="load"}}[{seconds}s]))"#), self.until).await
        };
        for (function, least, doubt) in [
            ("count_over_time", rows(&self.acknowledged), rows(&self.uncertain)),
            ("bytes_over_time", bytes(&self.acknowledged), bytes(&self.uncertain)),
        ] {
            let got = query(function).await?;
            ensure!(
                got >= least && got <= least + doubt,
                "{function}: {got}, expected {least} (and at most {doubt} more in doubt)"
            );
        }
        Ok(())
    }
}
