//! The logs of a Kubernetes tenant whose pods come and go.
//!
//! Most pods are jobs, which live for a minute. The others are services, which are replaced after a day and write
//! rarely. All write `logfmt`.

use std::{collections::BTreeMap, ops::Range};

use crate::{Entry, Kind, Random, Stream};

const SECOND: u64 = 1_000_000_000;
const DAY: u64 = 86_400 * SECOND;

/// Share of the pods that are services.
const SERVICES_PERCENT: u64 = 8;
/// Time between the lines of a service.
const SERVICE_INTERVAL: u64 = 1500 * SECOND;
const JOB_LIFETIME: u64 = 60 * SECOND;
const JOB_LINES: u64 = 20;

const NAMESPACES: u64 = 40;
const WORKLOADS: u64 = 400;
const NODES: u64 = 400;

/// Generator of the corpus. Times are nanoseconds since its start.
#[derive(Clone, Copy)]
pub struct Pods {
    jobs_per_day: u64,
    services: u64,
    seed: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Pod {
    Job { number: u64 },
    Service { slot: u64, generation: u64 },
}

/// The random parts of a pod's labels.
struct Identity {
    workload: u64,
    name: String,
    node: u64,
    uid: u128,
}

impl Pods {
    /// Creates a tenant that starts `per_day` pods a day. Tenants with different seeds share no pod.
    pub fn new(per_day: u64, seed: u64) -> Self {
        let services = per_day * SERVICES_PERCENT / 100;
        Self { jobs_per_day: per_day - services, services, seed }
    }

    /// Mean number of lines a day.
    pub fn lines_per_day(&self) -> u64 {
        self.jobs_per_day * JOB_LINES + self.services * (DAY / SECOND) / (SERVICE_INTERVAL / SECOND)
    }

    /// Name of the last job that has started by `nanos`.
    pub fn job_at(&self, nanos: u64) -> String {
        self.identity(Pod::Job { number: scale(nanos, self.jobs_per_day, DAY) }).name
    }

    /// Generates the lines of a time range. They do not depend on how the time is cut into ranges.
    pub fn slice(&self, range: Range<u64>) -> Vec<Stream> {
        let mut pods: BTreeMap<Pod, Vec<Entry>> = BTreeMap::new();
        for (pod, turn) in self.turns_of_jobs(&range).chain(self.turns_of_services(&range)) {
            let mut random = self.random(pod, turn.start);
            let nanos = turn.start + random.below(turn.end - turn.start);
            if range.contains(&nanos) {
                let mut line = String::new();
                crate::line(&mut line, Kind::Logfmt, (nanos / SECOND) as i64, &mut random);
                pods.entry(pod).or_default().push(Entry { nanos, line, metadata: Vec::new() });
            }
        }
        pods.into_iter().map(|(pod, entries)| Stream { labels: self.identity(pod).labels(), entries }).collect()
    }

    /// Returns the turns that may overlap `range`. A turn is a time in which a pod writes one line.
    fn turns_of_jobs(&self, range: &Range<u64>) -> impl Iterator<Item = (Pod, Range<u64>)> {
        let per_day = self.jobs_per_day;
        let length = JOB_LIFETIME / JOB_LINES;
        starting_in(range.start.saturating_sub(JOB_LIFETIME)..range.end, per_day, DAY).flat_map(move |number| {
            let born = scale(number, DAY, per_day);
            (0..JOB_LINES).map(move |line| (Pod::Job { number }, born + line * length..born + (line + 1) * length))
        })
    }

    /// The services write in turn, and are replaced in turn.
    fn turns_of_services(&self, range: &Range<u64>) -> impl Iterator<Item = (Pod, Range<u64>)> {
        let services = self.services;
        starting_in(range.clone(), services, SERVICE_INTERVAL).map(move |number| {
            let turn = scale(number, SERVICE_INTERVAL, services)..scale(number + 1, SERVICE_INTERVAL, services);
            let slot = number % services;
            let generation = (turn.start + scale(slot, DAY, services)) / DAY;
            (Pod::Service { slot, generation }, turn)
        })
    }

    fn identity(&self, pod: Pod) -> Identity {
        // No turn starts this late.
        let mut random = self.random(pod, u64::MAX);
        let workload = random.below(WORKLOADS);
        let name = format!("worker-{workload}-{:09x}-{:05x}", random.below(1 << 36), random.below(1 << 20));
        let uid = (u128::from(random.next()) << 64) | u128::from(random.next());
        Identity { workload, name, node: random.below(NODES), uid }
    }

    fn random(&self, pod: Pod, purpose: u64) -> Random {
        let keys = match pod {
            Pod::Job { number } => [number, 0, purpose],
            Pod::Service { slot, generation } => [slot, generation + 1, purpose],
        };
        keys.into_iter().fold(Random::new(self.seed), |mut random, key| Random::new(random.next() ^ key))
    }
}

impl Identity {
    /// The labels that agents commonly give to a container's file.
    fn labels(&self) -> String {
        let Self { workload, name, node, uid } = self;
        let namespace = format!("team-{}", workload % NAMESPACES);
        let container = format!("worker-{workload}");
        let uid = format!("{uid:032x}");
        let uid = [&uid[..8], &uid[8..12], &uid[12..16], &uid[16..20], &uid[20..]].join("-");
        let pairs = [
            ("cluster", "prod"),
            ("container", &container),
            ("filename", &format!("/var/log/pods/{namespace}_{name}_{uid}/{container}/0.log")),
            ("job", &format!("{namespace}/{container}")),
            ("namespace", &namespace),
            ("node", &format!("node-{node}")),
            ("pod", name),
            ("service_name", &container),
        ];
        format!("{{{}}}", pairs.map(|(name, value)| format!(r#"{name}="{value}""#)).join(", "))
    }
}

/// Of `count` events in each `period`, returns the numbers of those in `range` and of their two neighbours.
fn starting_in(range: Range<u64>, count: u64, period: u64) -> Range<u64> {
    if count == 0 {
        return 0..0;
    }
    scale(range.start, count, period)..scale(range.end, count, period) + 1
}

fn scale(value: u64, numerator: u64, denominator: u64) -> u64 {
    (u128::from(value) * u128::from(numerator) / u128::from(denominator)) as u64
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn rows(streams: Vec<Stream>) -> Vec<(String, u64, String)> {
        let rows = streams.into_iter().flat_map(|Stream { labels, entries }| {
            assert!(entries.is_sorted_by(|a, b| a.nanos < b.nanos), "{labels}");
            entries.into_iter().map(move |entry| (labels.clone(), entry.nanos, entry.line))
        });
        rows.collect()
    }

    fn labels(pods: Pods, range: Range<u64>) -> BTreeSet<String> {
        pods.slice(range).into_iter().map(|stream| stream.labels).collect()
    }

    #[test]
    fn the_lines_do_not_depend_on_the_slices() {
        for per_day in [0, 5, 7919] {
            let pods = Pods::new(per_day, 3);
            let step = 7 * SECOND + 1;
            let mut whole = rows(pods.slice(0..300 * step));
            let mut pieces: Vec<_> = (0..300).flat_map(|n| rows(pods.slice(n * step..(n + 1) * step))).collect();
            whole.sort();
            pieces.sort();
            assert_eq!(whole, pieces, "{per_day}");
            assert_eq!(whole.is_empty(), per_day == 0);
        }
    }

    #[test]
    fn a_day_has_the_stated_pods_and_lines() {
        let pods = Pods::new(500, 0);
        let first = labels(pods, 0..DAY);
        let new = labels(pods, DAY..2 * DAY).difference(&first).count();
        assert!(new.abs_diff(500) <= 2, "{new}");
        let lines = rows(pods.slice(DAY..2 * DAY)).len() as u64;
        assert!(lines.abs_diff(pods.lines_per_day()) <= JOB_LINES, "{lines}");
        let pod = format!(r#"pod="{}""#, pods.job_at(DAY / 2));
        assert_eq!(first.iter().filter(|labels| labels.contains(&pod)).count(), 1);
        assert!(first.is_disjoint(&labels(Pods::new(500, 1), 0..DAY)));
    }
}
