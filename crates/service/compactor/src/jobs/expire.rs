//! Retention: what has expired leaves the catalog, and garbage collection deletes it later.
//!
//! Sections hold rows that are kept equally long, so almost always a whole one expires and nothing has
//! to be read. Where rules have changed since a section was written, its index says when at least half
//! of it will have expired; then the rest is written anew. Time is the bucket's: a compactor whose clock
//! runs ahead must not delete early.

use std::{
    collections::{BTreeMap, HashMap},
    time::Duration,
};

use skald_catalog::{Change, Entry, EntryKey};
use skald_model::{TenantId, Timestamp};
use skald_retention::{Keep, Retention};
use skald_segment::StreamMeta;

use crate::{
    error::CompactError,
    indexes::{INDEXES_MAX, ask_indexes},
    rewrite::{Group, Input, Joins},
    rules::{class, retention},
    summary::FoldSummary,
    worker::Worker,
};

/// What a compactor remembers of retention between rounds.
#[derive(Default)]
pub(crate) struct Expiry {
    last_round: Option<Duration>,
    /// Sections of which the rules that hold now say nothing: when half of each will have expired, and by
    /// which rules.
    halves: HashMap<EntryKey, (u64, Timestamp)>,
}

/// What is to become of a section.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    Kept,
    Expired,
    /// Only its streams can tell.
    Unclear,
}

/// Whether a section has expired at `now`.
pub(crate) fn fate(entry: &Entry, retention: &Retention, now: Timestamp) -> Fate {
    let newest = entry.section.tmax;
    if newest >= retention.shortest().since(now) {
        return Fate::Kept;
    }
    if newest < retention.longest().since(now) {
        return Fate::Expired;
    }
    match entry.keep {
        Some(known) if known.rules == class(retention, Keep::Forever).rules => {
            let keep = if known.seconds == 0 { Keep::Forever } else { Keep::For(Duration::from_secs(known.seconds)) };
            if newest < keep.since(now) { Fate::Expired } else { Fate::Kept }
        }
        _ => Fate::Unclear,
    }
}

/// When at least half of the bytes of `streams` will have expired.
fn half_expired(streams: &[StreamMeta], retention: &Retention) -> Timestamp {
    let mut ends: BTreeMap<Timestamp, u64> = BTreeMap::new();
    for stream in streams {
        let end = match retention.of(&stream.labels) {
            Keep::Forever => Timestamp::MAX,
            Keep::For(period) => stream.tmax.later_by(period),
        };
        *ends.entry(end).or_default() += stream.raw_bytes;
    }
    let half = ends.values().sum::<u64>().div_ceil(2);
    let mut bytes = 0;
    let passed = ends.into_iter().find(|(_, more)| {
        bytes += more;
        bytes >= half
    });
    passed.map_or(Timestamp::MAX, |(end, _)| end)
}

impl Worker {
    /// Takes what has expired out of the catalog, if a round is due or `now`; `None` when nothing had.
    pub(crate) async fn expire(&mut self, now: bool) -> Result<Option<FoldSummary>, CompactError> {
        let due = now || self.is_due(self.expiry.last_round, self.config.retention_interval);
        if !self.config.retention_enabled || !due {
            return Ok(None);
        }
        self.expiry.last_round = Some(self.clock.now());
        let base = self.base();
        let mut rules: HashMap<TenantId, Retention> = HashMap::new();
        for entry in base.entries() {
            if !rules.contains_key(entry.tenant()) {
                let retention = retention(&self.limits, self.config.retention_enabled, entry.tenant());
                rules.insert(entry.tenant().clone(), retention);
            }
        }
        if rules.values().all(|retention| retention.shortest() == Keep::Forever) {
            return Ok(None);
        }
        let at = Timestamp::from_millis(self.catalog.store_time_ms().await?);
        self.bucket_time = at;
        let (mut expired, mut unclear) = (Vec::new(), Vec::new());
        for entry in base.entries() {
            match rules.get(entry.tenant()).map_or(Fate::Kept, |retention| fate(entry, retention, at)) {
                Fate::Kept => {}
                Fate::Expired => expired.push(entry),
                Fate::Unclear => unclear.push(entry),
            }
        }
        self.learn(&unclear, &rules).await?;
        let half = |entry: &&&Entry| self.expiry.halves.get(&entry.key()).is_some_and(|(_, end)| *end < at);
        let mut bytes = 0;
        let fits = |entry: &&&Entry| {
            bytes += entry.section.stored_bytes;
            bytes <= self.config.merge.job_bytes_max
        };
        let halves: Vec<&Entry> = unclear.iter().filter(half).take_while(fits).copied().collect();
        if expired.is_empty() && halves.is_empty() {
            return Ok(None);
        }
        let groups: Vec<Group> = halves.iter().map(|entry| alone(entry)).collect();
        let removed = expired.iter().chain(&halves).map(|entry| entry.key()).collect();
        let written = self.write_and_commit(groups, Change { removed, ..Change::default() }, at).await?;
        let mut summary = FoldSummary { expirations: written.commits(), ..written };
        summary.expired_rows += expired.iter().map(|entry| entry.section.rows).sum::<u64>();
        self.metrics.count(&summary);
        tracing::info!(
            committed = summary.is_committed(),
            generation = summary.generation,
            sections = expired.len(),
            rewritten = halves.len(),
            rows = summary.expired_rows,
            "expired"
        );
        Ok(Some(summary))
    }

    /// Reads when half of each of these sections will have expired, where that is not known.
    async fn learn(&mut self, unclear: &[&Entry], rules: &HashMap<TenantId, Retention>) -> Result<(), CompactError> {
        let mut known = std::mem::take(&mut self.expiry.halves);
        let mut unknown = Vec::new();
        for entry in unclear {
            let (key, retention) = (entry.key(), &rules[entry.tenant()]);
            match known.remove(&key).filter(|(by, _)| *by == retention.fingerprint()) {
                Some(found) => {
                    self.expiry.halves.insert(key, found);
                }
                None => unknown.push((*entry, retention)),
            }
        }
        unknown.truncate(INDEXES_MAX);
        let found = ask_indexes(self.catalog.store(), &unknown, |_, retention, index| {
            Ok((retention.fingerprint(), half_expired(index.streams(), retention)))
        });
        let found = found.await?;
        let found = unknown.iter().zip(found).filter_map(|((entry, _), found)| Some((entry.key(), found?)));
        self.expiry.halves.extend(found);
        Ok(())
    }
}

/// A section that is written anew and stays what it was.
pub(crate) fn alone(entry: &Entry) -> Group {
    let joins = Joins { run_id: entry.section.run_id, late: entry.section.level == skald_segment::Level::LATE };
    let inputs = vec![Input::from(entry.clone())];
    Group { key: entry.section.key.clone(), inputs, joins: Some(joins), held: Vec::new() }
}

#[cfg(test)]
mod tests {
    use skald_catalog::KeepClass;
    use skald_limits::{Limits, Period, StreamRetention};
    use skald_model::{CommitVector, Labels};
    use skald_segment::{LabelFilter, Level, SectionEntry, SectionKey};

    use super::*;

    const DAY: i64 = 86_400;

    /// Thirty days, `{app="short"}` two, `{app="long"}` a year.
    fn rules() -> Retention {
        let stream = |app: &str, days| StreamRetention {
            selector: format!("{{app=\"{app}\"}}"),
            priority: 1,
            period: Period::days(days),
        };
        let retention_stream = vec![stream("short", 2), stream("long", 365)];
        Retention::new(&Limits { retention_period: Period::days(30), retention_stream, ..Limits::default() }).unwrap()
    }

    fn entry(newest: Timestamp, keep: Option<KeepClass>) -> Entry {
        let labels = Labels::from_pairs([("app", "x")]);
        let key = SectionKey {
            shard: 0,
            tenant: TenantId::new("t").unwrap(),
            window_start: Timestamp(0),
            window_len: i64::MAX as u64,
        };
        let section = SectionEntry {
            key,
            level: Level::FOLDED,
            run_id: 1,
            data: 0..1,
            index: 1..2,
            tmin: Timestamp(0),
            tmax: newest,
            rows: 1,
            raw_bytes: 1,
            stored_bytes: 2,
            streams: 1,
            first: labels.clone(),
            last: labels,
            sources: CommitVector::new(),
            labels: LabelFilter::default(),
        };
        Entry { keep, ..Entry::new("seg/0/x".into(), section) }
    }

    #[test]
    fn whole_sections_expire_by_their_class_or_by_all_rules() {
        let (rules, now) = (rules(), Timestamp::from_secs(1000 * DAY));
        let by = |days: u64| Some(KeepClass { seconds: days * 86_400, ..class(&rules, Keep::Forever) });
        let other = Some(KeepClass { seconds: 86_400, rules: 7 });
        // age of the newest row in days, class, fate
        let cases = [
            (1, None, Fate::Kept),
            (3, None, Fate::Unclear),
            (3, other, Fate::Unclear),
            (3, by(2), Fate::Expired),
            (2, by(2), Fate::Kept),
            (3, by(30), Fate::Kept),
            (364, by(0), Fate::Kept),
            (366, None, Fate::Expired),
        ];
        for (age, keep, expect) in cases {
            let newest = Timestamp::from_secs((1000 - age) * DAY);
            assert_eq!(fate(&entry(newest, keep), &rules, now), expect, "{age} {keep:?}");
        }
    }

    #[test]
    fn mixed_sections_wait_until_half_has_expired() {
        let rules = rules();
        // streams as name and bytes, all with their last row at 0 → days until half has expired
        let cases: [(&[(&str, u64)], i64); 4] = [
            (&[("short", 50), ("long", 50)], 2),
            (&[("short", 49), ("long", 51)], 365),
            (&[("short", 10), ("other", 50), ("long", 40)], 30),
            (&[("other", 1)], 30),
        ];
        for (streams, days) in cases {
            let stream = |&(app, raw_bytes): &(&str, u64)| StreamMeta {
                labels: Labels::from_pairs([("app", app)]),
                rows: 1,
                first_row: 0,
                tmin: Timestamp(0),
                tmax: Timestamp(0),
                raw_bytes,
            };
            let streams: Vec<_> = streams.iter().map(stream).collect();
            assert_eq!(half_expired(&streams, &rules), Timestamp::from_secs(days * DAY));
        }
    }
}
