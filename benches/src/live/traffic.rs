//! The pushes: which agent sends which lines, and when. Each body is generated once for all clusters.
//!
//! A higher rate comes from more streams and agents, as it does in production. So the traffic consists of cells, each
//! with about [`CELL_BYTES_PER_SECOND`], all the streams of [`Sources`], a share of the [`Pods`], and its own agents.

use std::{
    collections::BTreeMap,
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher},
    ops::Range,
    sync::Arc,
    time::{Duration, SystemTime},
};

use anyhow::Result;
use skald_bench_corpus::{Entry, Pods, Random, Sources, Stream};
use tokio::sync::mpsc;

use super::{clock, queries::RANGE_SECONDS, tally::Tally};
use crate::push::{self, Body};

const CELL_BYTES_PER_SECOND: u64 = 1_000_000;
/// Agents of a cell. All but the two below push every second, as Alloy and Promtail do.
const AGENTS: usize = 12;
/// Collects the web servers' lines, a quarter of all, for five seconds.
const BATCHING_AGENT: usize = 0;
/// Is cut off for 35 seconds in every third minute, and then sends late lines.
const LATE_AGENT: usize = 1;
/// One push in this many is sent twice.
const RETRY_ONE_IN: u64 = 100;
/// Pushes by which an agent may fall behind before it delays the other clusters.
const QUEUED_PUSHES_MAX: usize = 120;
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
    bytes_per_second: u64,
    pods_per_day: u64,
    cells: u64,
}

/// The generators of one cell.
struct Cell {
    number: u64,
    sources: Sources,
    pods: Pods,
}

impl Cell {
    /// Returns a slice of the sources, with a label that sets its streams apart from those of other cells.
    fn sources(&self, index: u64, nanos: u64, bytes: u64) -> Vec<Stream> {
        let mut streams = self.sources.slice(index, nanos, bytes);
        for stream in &mut streams {
            stream.labels.insert_str(1, &format!(r#"cell="{}", "#, self.number));
        }
        streams
    }

    /// Returns about `bytes` of lines for the second `index` of the corpus. The pods' lines are part of them.
    fn second(&self, index: u64, bytes: u64) -> Vec<Stream> {
        let mut streams = self.pods.slice(index * SECOND_NANOS..(index + 1) * SECOND_NANOS);
        let taken: u64 = streams.iter().flat_map(|stream| &stream.entries).map(|entry| entry.line.len() as u64).sum();
        streams.extend(self.sources(index, SECOND_NANOS, bytes.saturating_sub(taken).max(1)));
        streams
    }
}

impl Traffic {
    /// Creates traffic whose history ends at the second `end`.
    pub(super) fn after_history(end: i64, bytes_per_second: u64, pods_per_day: u64) -> Self {
        let cells = ((bytes_per_second + CELL_BYTES_PER_SECOND / 2) / CELL_BYTES_PER_SECOND).max(1);
        Self { origin: end - RANGE_SECONDS, bytes_per_second, pods_per_day, cells }
    }

    pub(super) fn agents(self) -> usize {
        self.cells as usize * AGENTS
    }

    fn cell(self, number: u64) -> Cell {
        Cell { number, sources: Sources::new(number), pods: Pods::new(self.pods_per_day / self.cells, number) }
    }

    /// Returns `megabytes` of the sources, for which the cells take turns, and all lines of the pods.
    pub(super) fn history(self, megabytes: u64) -> impl Iterator<Item = Result<Push>> {
        let cells: Vec<Cell> = (0..self.cells).map(|number| self.cell(number)).collect();
        let span = RANGE_SECONDS as u64 * SECOND_NANOS;
        let pods: Vec<Pods> = cells.iter().map(|cell| cell.pods).collect();
        let bodies = push::bodies_of_pods(&pods[0], RANGE_SECONDS);
        let of_pods = (0..bodies * self.cells).map(move |index| {
            let start = index / self.cells * (span / bodies);
            pods[(index % self.cells) as usize].slice(start..start + span / bodies)
        });
        let of_sources = (0..megabytes)
            .map(move |index| cells[(index % self.cells) as usize].sources(index, span / megabytes, 1_000_000));
        of_sources.chain(of_pods).map(move |streams| self.push(streams, self.origin))
    }

    /// Generates the lines of each of the `seconds`, as they pass. Returns the agents of each cluster.
    pub(super) fn start(self, seconds: Range<i64>, clusters: usize) -> Vec<Vec<Agent>> {
        let mut agents: Vec<Vec<Agent>> = (0..clusters).map(|_| Vec::new()).collect();
        for cell in 0..self.cells {
            let mut queues = Vec::new();
            for cluster in &mut agents {
                let channels = (0..AGENTS).map(|_| mpsc::channel::<Arc<Push>>(QUEUED_PUSHES_MAX));
                let (senders, receivers): (Vec<_>, Vec<_>) = channels.unzip();
                queues.push(senders);
                cluster.extend(receivers);
            }
            let seconds = seconds.clone();
            std::thread::spawn(move || {
                if let Err(error) = self.generate(&self.cell(cell), seconds, &queues) {
                    eprintln!("The traffic ends early: {error:#}");
                }
            });
        }
        agents
    }

    fn generate(self, cell: &Cell, seconds: Range<i64>, queues: &[Vec<mpsc::Sender<Arc<Push>>>]) -> Result<()> {
        let mut random = Random::new(cell.number);
        let mut unsent: [BTreeMap<String, Vec<Entry>>; AGENTS] = Default::default();
        for second in seconds.clone() {
            // The cells are spread over the second, or they would take all cores at once.
            let lag = Duration::from_secs(1) * cell.number as u32 / self.cells as u32;
            std::thread::sleep(clock::until(clock::at(second) + lag));
            for stream in cell.second((second - self.origin) as u64, self.bytes_per_second / self.cells) {
                unsent[agent_of(&stream.labels)].entry(stream.labels).or_default().extend(stream.entries);
            }
            let through = second + 1;
            for agent in (0..AGENTS).filter(|&agent| through == seconds.end || pushes_at(agent, through)) {
                let streams = std::mem::take(&mut unsent[agent]).into_iter();
                let mut push =
                    self.push(streams.map(|(labels, entries)| Stream { labels, entries }).collect(), through)?;
                push.due += lag + Duration::from_secs(1) * agent as u32 / AGENTS as u32;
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

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn agents_grow_with_the_rate() {
        for (bytes_per_second, agents) in [(10_000, 12), (1_157_407, 12), (11_574_074, 144), (57_870_370, 696)] {
            assert_eq!(Traffic::after_history(0, bytes_per_second, 0).agents(), agents);
        }
    }

    #[test]
    fn cells_keep_to_their_bytes_and_share_no_stream() {
        let traffic = Traffic::after_history(0, 2_000_000, 2_000_000);
        let mut labels = HashSet::new();
        for cell in 0..2 {
            let streams = traffic.cell(cell).second(100, 400_000);
            let bytes: usize = streams.iter().flat_map(|stream| &stream.entries).map(|entry| entry.line.len()).sum();
            assert!((370_000..410_000).contains(&bytes), "{bytes}");
            assert!(streams.iter().any(|stream| stream.labels.contains("worker-")));
            for stream in streams {
                skald_logql::parse_matchers(&stream.labels).unwrap();
                assert!(labels.insert(stream.labels));
            }
        }
    }
}
