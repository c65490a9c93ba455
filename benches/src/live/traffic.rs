//! The pushes: which agent sends which lines, and when. Each body is generated once for all clusters.

use std::{
    collections::BTreeMap,
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher},
    ops::Range,
    sync::Arc,
    time::{Duration, SystemTime},
};

use anyhow::Result;
use skald_bench_corpus::{Entry, Random, Sources, Stream};
use tokio::sync::mpsc;

use super::{clock, queries::RANGE_SECONDS, tally::Tally};
use crate::push::{self, Body};

/// All but the two agents below push every second, as Alloy and Promtail do.
pub(super) const AGENTS: usize = 12;
/// Collects the web servers' lines, a quarter of all, for five seconds.
const BATCHING_AGENT: usize = 0;
/// Is cut off for 35 seconds in every third minute, and then sends late lines.
const LATE_AGENT: usize = 1;
/// One push in this many is sent twice.
const RETRY_ONE_IN: u64 = 100;
/// Pushes by which an agent may fall behind before it delays the other clusters.
const QUEUED_PUSHES_MAX: usize = 600;
const SECOND_NANOS: u64 = 1_000_000_000;

/// The pushes of one agent to one cluster.
pub(super) type Agent = mpsc::Receiver<Arc<Push>>;

pub(super) struct Push {
    pub(super) body: Body,
    pub(super) lines: Tally,
    /// With this push, the agent has sent all its lines up to this second.
    pub(super) through: i64,
    pub(super) due: SystemTime,
    /// Whether the agent misses the acknowledgement, and sends the body again.
    pub(super) is_retried: bool,
}

#[derive(Clone, Copy)]
pub(super) struct Traffic {
    /// The second at which the history begins.
    origin: i64,
}

impl Traffic {
    /// Creates traffic whose history ends at the second `end`.
    pub(super) fn after_history(end: i64) -> Self {
        Self { origin: end - RANGE_SECONDS }
    }

    pub(super) fn history(self, megabytes: u64) -> impl Iterator<Item = Result<Push>> {
        let sources = Sources::default();
        let nanos = RANGE_SECONDS as u64 * SECOND_NANOS / megabytes;
        (0..megabytes).map(move |index| self.push(sources.slice(index, nanos, 1_000_000), self.origin))
    }

    /// Generates `rate` bytes of lines in each of the `seconds`, as they pass. Returns the agents of each cluster.
    pub(super) fn start(self, seconds: Range<i64>, rate: u64, clusters: usize) -> Vec<Vec<Agent>> {
        let mut queues = Vec::new();
        let mut agents = Vec::new();
        for _ in 0..clusters {
            let channels = (0..AGENTS).map(|_| mpsc::channel::<Arc<Push>>(QUEUED_PUSHES_MAX));
            let (senders, receivers): (Vec<_>, Vec<_>) = channels.unzip();
            queues.push(senders);
            agents.push(receivers);
        }
        std::thread::spawn(move || {
            if let Err(error) = self.generate(seconds, rate, &queues) {
                eprintln!("The traffic ends early: {error:#}");
            }
        });
        agents
    }

    fn generate(self, seconds: Range<i64>, rate: u64, queues: &[Vec<mpsc::Sender<Arc<Push>>>]) -> Result<()> {
        let sources = Sources::default();
        let mut random = Random::new(0);
        let mut unsent: [BTreeMap<String, Vec<Entry>>; AGENTS] = Default::default();
        for second in seconds.clone() {
            std::thread::sleep(clock::until(clock::at(second)));
            for stream in sources.slice((second - self.origin) as u64, SECOND_NANOS, rate) {
                unsent[agent_of(&stream.labels)].entry(stream.labels).or_default().extend(stream.entries);
            }
            let through = second + 1;
            for agent in (0..AGENTS).filter(|&agent| through == seconds.end || pushes_at(agent, through)) {
                let streams = std::mem::take(&mut unsent[agent]).into_iter();
                let mut push =
                    self.push(streams.map(|(labels, entries)| Stream { labels, entries }).collect(), through)?;
                push.due += Duration::from_secs(1) * agent as u32 / AGENTS as u32;
                push.is_retried = random.below(RETRY_ONE_IN) == 0;
                let push = Arc::new(push);
                for cluster in queues {
                    cluster[agent].blocking_send(push.clone())?;
                }
            }
        }
        Ok(())
    }

    fn push(self, streams: Vec<Stream>, through: i64) -> Result<Push> {
        let entries = streams.iter().flat_map(|stream| &stream.entries);
        let lines = Tally::of_lines(entries.map(|entry| self.origin * SECOND_NANOS as i64 + entry.nanos as i64));
        let body = push::body_of_streams(streams, self.origin)?;
        Ok(Push { body, lines, through, due: clock::at(through), is_retried: false })
    }
}

fn agent_of(labels: &str) -> usize {
    if labels.contains(r#"job="nginx""#) || labels.contains(r#"job="caddy""#) {
        return BATCHING_AGENT;
    }
    1 + BuildHasherDefault::<DefaultHasher>::default().hash_one(labels) as usize % (AGENTS - 1)
}

fn pushes_at(agent: usize, second: i64) -> bool {
    match agent {
        BATCHING_AGENT => second % 5 == 0,
        LATE_AGENT => !(10..45).contains(&(second % 180)),
        _ => true,
    }
}
