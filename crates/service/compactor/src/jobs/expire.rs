//! Retention: removes expired sections from the catalog. Garbage collection deletes their objects later.
//!
//! The rows of a section have the same retention period, so a section almost always expires as a whole, without being
//! read. If the rules have changed since it was written, its index tells when at least half of it will have expired. At
//! that point the rest is rewritten, if there is any. Expiry uses the trusted time, so that a clock that is fast or jumps cannot delete
//! early.
//!
//! Where the period depends on metadata, the rows of one stream differ. Such streams have sections of their own,
//! which are rewritten whenever one of the shorter periods has passed.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use skald_catalog::{Change, Entry, EntryKey, kept_after};
use skald_model::{TenantId, Timestamp};
use skald_retention::{Keep, Retention, RetentionRecord};
use skald_segment::Streams;

use super::context::Context;
use crate::{
    config::CompactorConfig,
    error::CompactError,
    indexes::{INDEXES_MAX, map_indexes},
    rewrite::Group,
    rules::{Fate, fate},
    schedule::Schedule,
    summary::FoldSummary,
};

/// Applies retention.
pub(crate) struct ExpireJob {
    schedule: Schedule,
    /// The record at the last run.
    seen: Arc<RetentionRecord>,
    /// Cache for sections without a class under the current rules, with the fingerprint of the rules.
    expiries: HashMap<EntryKey, (u64, Expiry)>,
}

/// The times after which rows of a section have expired, as far as its index tells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Expiry {
    /// At least half of its bytes, if all rows have the shortest period that their stream allows.
    half: Timestamp,
    /// All rows, whatever their metadata.
    whole: Timestamp,
}

impl Expiry {
    /// A section with an unreadable index is due at once. Its rewrite fails, and so has it healed.
    const UNREADABLE: Self = Self { half: Timestamp::MIN, whole: Timestamp::MAX };

    /// Returns the expiry of `streams`, whose rows have no metadata but `keys`.
    fn of(streams: &Streams, keys: &[Arc<str>], retention: &Retention) -> Self {
        let stored: Vec<&str> = retention.names().filter(|name| keys.iter().any(|key| **key == **name)).collect();
        let mut ends: BTreeMap<Timestamp, u64> = BTreeMap::new();
        let mut whole = Timestamp::MIN;
        for stream in streams.iter() {
            let periods = retention.possible_with(&stream.labels(), |name| stored.contains(&name));
            let end = |keep: Option<&Keep>| match keep {
                Some(Keep::For(period)) => stream.tmax.later_by(*period),
                _ => Timestamp::MAX,
            };
            *ends.entry(end(periods.first())).or_default() += stream.raw_bytes;
            whole = whole.max(end(periods.last()));
        }
        let half = ends.values().sum::<u64>().div_ceil(2);
        let mut bytes = 0;
        let passed = ends.into_iter().find(|(_, more)| {
            bytes += more;
            bytes >= half
        });
        Self { half: passed.map_or(Timestamp::MAX, |(end, _)| end), whole }
    }
}

/// A cutoff creeps through a section, so the rest is rewritten only once half of it is gone, unless `forced`.
fn is_worth_cutting(entry: &Entry, cutoff: Timestamp, forced: bool) -> bool {
    let bytes = entry.section.stored_bytes;
    entry.section.tmin < cutoff && (forced || kept_after(&entry.section, bytes, cutoff) <= bytes / 2)
}

impl ExpireJob {
    pub(crate) fn new(config: &CompactorConfig) -> Self {
        Self { schedule: Schedule::every(config.retention_interval), seen: Arc::default(), expiries: HashMap::new() }
    }

    /// Removes expired rows from the catalog if a round is due or `forced`, or if the settings have changed. Returns
    /// `None` if there are none.
    pub(crate) async fn run(
        &mut self,
        context: &mut Context,
        forced: bool,
    ) -> Result<Option<FoldSummary>, CompactError> {
        let due =
            forced || self.schedule.is_due(context.clock.now()) || context.rule_sets.has_changed_since(&self.seen);
        if !context.config.retention_enabled || !due {
            return Ok(None);
        }
        self.schedule.restart(context.clock.now());
        self.seen = context.rule_sets.record();
        let base = context.state.content();
        let mut rules: HashMap<TenantId, Retention> = HashMap::new();
        let own: Vec<&Entry> = base.entries().filter(|entry| context.division.owns_day(&entry.section.key)).collect();
        for entry in &own {
            if !rules.contains_key(entry.tenant()) {
                rules.insert(entry.tenant().clone(), context.rule_sets.for_removal(entry.tenant()));
            }
        }
        if base.root().cutoffs.is_empty() && rules.values().all(|retention| retention.shortest() == Keep::Forever) {
            return Ok(None);
        }
        let now = context.refresh_bucket_time().await?;
        let (mut expired, mut unclear) = (Vec::new(), Vec::new());
        let mut cut = Vec::new();
        let limits = context.rules();
        for entry in own {
            let cutoff = limits.cutoff(entry.tenant());
            match rules.get(entry.tenant()).map_or(Fate::Kept, |retention| fate(entry, retention, now)) {
                Fate::Expired => expired.push(entry),
                _ if entry.section.tmax < cutoff => expired.push(entry),
                _ if is_worth_cutting(entry, cutoff, forced) => cut.push(entry),
                Fate::Kept => {}
                Fate::Unclear => unclear.push(entry),
            }
        }
        let damaged = context.state.damaged_objects();
        unclear.retain(|entry| !damaged.contains(&*entry.object));
        self.update_expiries(context, &unclear, &rules).await?;
        cut.retain(|entry| !damaged.contains(&*entry.object));
        let mut half_expired = cut;
        for entry in unclear {
            match self.expiries.get(&entry.key()) {
                Some((_, expiry)) if expiry.whole < now => expired.push(entry),
                Some((_, expiry)) if expiry.half < now => half_expired.push(entry),
                _ => {}
            }
        }
        let mut bytes = 0;
        half_expired.retain(|entry| {
            let is_first = bytes == 0;
            bytes += entry.section.stored_bytes;
            is_first || bytes <= context.config.merge.job_bytes_max
        });
        if expired.is_empty() && half_expired.is_empty() {
            return Ok(None);
        }
        let groups: Vec<Group> = half_expired.iter().map(|entry| Group::single(entry)).collect();
        let removed = expired.iter().chain(&half_expired).map(|entry| entry.key()).collect();
        let created = context.now().reading;
        let written = context.rewrite_and_commit(groups, Change { removed, ..Change::default() }, created).await?;
        let mut summary = FoldSummary { expirations: written.commits(), ..written };
        summary.expired_rows += expired.iter().map(|entry| entry.section.rows).sum::<u64>();
        context.metrics.count(&summary);
        tracing::info!(
            committed = summary.is_committed(),
            generation = summary.generation,
            sections = expired.len(),
            rewritten = half_expired.len(),
            rows = summary.expired_rows,
            "expired"
        );
        Ok(Some(summary))
    }

    /// Brings the cache up to date for the `unclear` sections, reading the indexes of the uncached ones.
    async fn update_expiries(
        &mut self,
        context: &Context,
        unclear: &[&Entry],
        rules: &HashMap<TenantId, Retention>,
    ) -> Result<(), CompactError> {
        let mut cached = std::mem::take(&mut self.expiries);
        let mut uncached = Vec::new();
        for entry in unclear {
            let (key, retention) = (entry.key(), &rules[entry.tenant()]);
            match cached.remove(&key).filter(|(fingerprint, _)| *fingerprint == retention.fingerprint()) {
                Some(found) => {
                    self.expiries.insert(key, found);
                }
                None => uncached.push((*entry, retention)),
            }
        }
        uncached.truncate(INDEXES_MAX);
        let found = map_indexes(
            context.state.catalog().store(),
            context.rewriter.memory(),
            &uncached,
            |_, retention, index| Ok(Expiry::of(index.streams(), index.metadata_keys(), retention)),
        );
        let found = found.await?;
        for ((entry, retention), found) in uncached.iter().zip(found) {
            self.expiries.insert(entry.key(), (retention.fingerprint(), found.unwrap_or(Expiry::UNREADABLE)));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use skald_catalog::KeepClass;
    use skald_limits::{Limits, Period, StreamRetention};
    use skald_model::{CommitVector, Labels};
    use skald_segment::{LabelFilter, Level, SectionEntry, SectionKey};

    use super::*;
    use crate::rules::class;

    const DAY: i64 = 86_400;

    /// Retention of thirty days, but two for `{app="short"}` and a year for `{app="long"}`.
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
        // name and bytes of streams whose last row is at 0, keys of metadata → days until half and all have expired
        type Case<'a> = (&'a [(&'a str, u64)], &'a [&'a str], i64, i64);
        let cases: [Case<'_>; 7] = [
            (&[("short", 50), ("long", 50)], &[], 2, 365),
            (&[("short", 49), ("long", 51)], &[], 365, 365),
            (&[("short", 10), ("other", 50), ("long", 40)], &[], 30, 365),
            (&[("other", 1)], &[], 30, 30),
            (&[("other", 1)], &["app"], 30, 30),
            (&[("", 1)], &["pod"], 30, 30),
            (&[("", 1)], &["app"], 30, 365),
        ];
        for (streams, keys, half, whole) in cases {
            let stream = |&(app, raw_bytes): &(&str, u64)| skald_segment::StreamMeta {
                labels: Labels::from_pairs([("app", app), ("job", "j")]),
                rows: 1,
                first_row: 0,
                tmin: Timestamp(0),
                tmax: Timestamp(0),
                raw_bytes,
            };
            let streams: Vec<_> = streams.iter().map(stream).collect();
            let keys: Vec<Arc<str>> = keys.iter().map(|key| Arc::from(*key)).collect();
            let [half, whole] = [half, whole].map(|days| Timestamp::from_secs(days * DAY));
            assert_eq!(Expiry::of(&Streams::from_metas(&streams), &keys, &rules), Expiry { half, whole }, "{keys:?}");
        }
    }
}
