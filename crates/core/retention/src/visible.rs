//! Retention and deletions at one moment, applied to rows.

use skald_logql::QueryError;
use skald_model::{Labels, Rows, TimeRange, TimeSet, Timestamp, common};

use crate::{Covered, Deletion, Deletions, Retention};

/// The times at which rows of one stream are hidden. The sets are disjoint, and at all other times no row is hidden.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Hiding {
    /// All rows have expired.
    pub expired: TimeSet,
    /// All rows are deleted.
    pub deleted: TimeSet,
    /// The rows must be asked, because their metadata decides whether they have expired.
    pub maybe_expired: TimeSet,
    /// The rows must be asked, because a delete request tests them.
    pub maybe_deleted: TimeSet,
}

impl Hiding {
    /// True if no row is hidden.
    pub fn is_empty(&self) -> bool {
        [&self.expired, &self.deleted, &self.maybe_expired, &self.maybe_deleted].into_iter().all(TimeSet::is_empty)
    }
}

/// Filter for the rows of one tenant that are visible at one moment.
#[derive(Debug)]
pub struct Visible {
    retention: Retention,
    now: Timestamp,
    cutoff: Timestamp,
    deletions: Deletions,
}

impl Visible {
    /// Creates a filter for the rows that `retention` keeps at `now` and no deletion covers.
    pub fn new(retention: Retention, now: Timestamp, deletions: impl Into<Deletions>) -> Self {
        Self { retention, now, cutoff: Timestamp::MIN, deletions: deletions.into() }
    }

    /// Also hides the rows before `cutoff`, in every stream.
    pub fn cut_off(self, cutoff: Timestamp) -> Self {
        Self { cutoff, ..self }
    }

    /// The deletions, with their counts of hidden rows.
    pub fn deletions(&self) -> &[Deletion] {
        &self.deletions.all
    }

    /// Removes the deletions, for use in another filter.
    pub fn take_deletions(&mut self) -> Deletions {
        std::mem::take(&mut self.deletions)
    }

    /// Decides which rows of the stream `labels` are hidden at `times`: none, all, or only the rows can tell.
    pub fn hiding(&self, labels: &Labels, times: TimeRange) -> Hiding {
        if self.shows_all(times) {
            return Hiding::default();
        }
        let (any_kept_since, all_kept_since) = self.kept_since(labels);
        let kept = (times.0.max(any_kept_since), times.1);
        let mut whole = Vec::new();
        let mut tested = Vec::new();
        for deletion in self.deletions() {
            let times = common(kept, deletion.times());
            match deletion.covers(labels, times) {
                Covered::None => {}
                Covered::All => whole.push(times),
                Covered::AskRows => tested.push(times),
            }
        }
        let expired = TimeSet::from((times.0, times.1.min(any_kept_since)));
        let deleted = TimeSet::union(whole);
        let maybe_expired = TimeSet::from((kept.0, kept.1.min(all_kept_since))).without(&deleted);
        let maybe_deleted = TimeSet::union(tested).without(&deleted).without(&maybe_expired);
        Hiding { expired, deleted, maybe_expired, maybe_deleted }
    }

    /// Returns the timestamps from which some rows of the stream `labels` may be retained, and from which all are.
    fn kept_since(&self, labels: &Labels) -> (Timestamp, Timestamp) {
        let since = self.retention.possible(labels).into_iter().map(|keep| keep.since(self.now).max(self.cutoff));
        since.fold((Timestamp::MAX, Timestamp::MIN), |(any, all), since| (any.min(since), all.max(since)))
    }

    /// Names of the labels on which [`Visible::hiding`] depends at `times`. They may repeat.
    pub fn names(&self, times: TimeRange) -> impl Iterator<Item = &str> {
        let deletions = self.deletions().iter().filter(move |deletion| deletion.touches(times));
        self.retention.names().chain(deletions.flat_map(Deletion::names))
    }

    /// True if no row at `times` is hidden, in any stream.
    pub fn shows_all(&self, times: TimeRange) -> bool {
        self.all_retained_since() <= times.0 && !self.deletions().iter().any(|deletion| deletion.touches(times))
    }

    /// True if the streams and times of `rows` show that none of them is hidden.
    pub fn shows_rows(&self, rows: &Rows) -> bool {
        let Some((first, last)) = rows.time_range() else { return true };
        let times = (first, last.next());
        self.shows_all(times) || rows.streams().all(|(labels, _)| self.hiding(labels, times).is_empty())
    }

    /// Returns the timestamp from which retention hides no row of any stream.
    pub fn all_retained_since(&self) -> Timestamp {
        self.retention.shortest().since(self.now).max(self.cutoff)
    }

    /// Returns the timestamp before which no row of any stream is visible.
    pub fn earliest(&self) -> Timestamp {
        self.retention.longest().since(self.now).max(self.cutoff)
    }

    /// True when lines are needed to decide about rows at `times`.
    pub fn needs_lines(&self, times: TimeRange) -> bool {
        self.deletions().iter().any(|d| d.needs_lines() && d.touches(times))
    }

    /// True when structured metadata is needed to decide about rows at `times`. The values of demoted labels
    /// are always needed.
    pub fn needs_metadata(&self, times: TimeRange) -> bool {
        self.needs_all_metadata(times) || self.retention_keys(times).next().is_some()
    }

    /// True when a delete request needs the metadata of rows at `times`, whatever its names.
    pub fn needs_all_metadata(&self, times: TimeRange) -> bool {
        self.deletions().iter().any(|d| d.needs_metadata() && d.touches(times))
    }

    /// Names of the metadata that is needed to decide whether rows at `times` have expired, besides demoted labels.
    pub fn retention_keys(&self, times: TimeRange) -> impl Iterator<Item = &str> {
        let is_needed = times.0 < self.retention.needs_metadata_after().since(self.now);
        self.retention.names().filter(move |_| is_needed)
    }

    /// True when arrival numbers are needed to decide about rows.
    pub fn needs_arrivals(&self) -> bool {
        self.deletions().iter().any(Deletion::needs_arrivals)
    }

    /// Returns the visible rows, in their original order.
    ///
    /// # Errors
    /// When the pipeline of a deletion fails.
    pub fn keep(&mut self, rows: Rows) -> Result<Rows, QueryError> {
        if self.shows_rows(&rows) {
            return Ok(rows);
        }
        let mut hidden = self.expired(&rows);
        self.deletions.mark(&rows, &mut hidden)?;
        let kept: Vec<u32> = (0..rows.len() as u32).filter(|&i| !hidden[i as usize]).collect();
        Ok(match (kept.first(), kept.last()) {
            _ if kept.len() == rows.len() => rows,
            (Some(&first), Some(&last)) if (last - first) as usize + 1 == kept.len() => {
                rows.slice(first as usize..last as usize + 1)
            }
            (None, _) => Rows::default(),
            _ => rows.gather(&kept),
        })
    }

    /// Returns for each row whether a deletion covers it, expired or not.
    ///
    /// # Errors
    /// When the pipeline of a deletion fails.
    pub fn deleted(&mut self, rows: &Rows) -> Result<Vec<bool>, QueryError> {
        let mut deleted = vec![false; rows.len()];
        self.deletions.mark(rows, &mut deleted)?;
        Ok(deleted)
    }

    /// Returns for each row whether it has expired, or lies before the cutoff.
    pub fn expired(&self, rows: &Rows) -> Vec<bool> {
        let mut expired = vec![false; rows.len()];
        for (labels, range) in rows.streams() {
            let (any_kept_since, all_kept_since) = self.kept_since(labels);
            let mut period_of = self.retention.of_rows(labels, &rows.metadata);
            for row in range {
                let time = Timestamp(rows.timestamps[row]);
                expired[row] =
                    time < any_kept_since || (time < all_kept_since && time < period_of(row).since(self.now));
            }
        }
        expired
    }
}

#[cfg(test)]
mod tests {
    use skald_limits::{Limits, Period, StreamRetention};
    use skald_model::RowsBuilder;

    use super::*;

    /// Rows `app@seconds=line`.
    fn rows(text: &str) -> Rows {
        let mut rows = RowsBuilder::new();
        for (i, row) in text.split_whitespace().enumerate() {
            let (app, rest) = row.split_once('@').unwrap();
            let (time, line) = rest.split_once('=').unwrap();
            let labels = Labels::from_pairs([("app", app)]);
            let metadata = [("trace", line.as_bytes())];
            rows.push(&labels, Timestamp::from_secs(time.parse().unwrap()), i as u64, line.as_bytes(), metadata);
        }
        rows.finish()
    }

    fn text(rows: &Rows) -> String {
        let mut out = Vec::new();
        for (labels, range) in rows.streams() {
            for i in range {
                let line = std::str::from_utf8(rows.lines.get(i)).unwrap();
                out.push(format!("{}@{}={line}", labels.get("app").unwrap(), rows.timestamps[i] / 1_000_000_000));
            }
        }
        out.join(" ")
    }

    #[test]
    fn rows_go_exactly_at_the_limit_and_by_request() {
        let all = "a@10=x a@20=y a@30=x b@10=x b@30=z";
        let streams = [StreamRetention { selector: "{app=\"b\"}".into(), priority: 1, period: Period::secs(75) }];
        // retention in seconds (at 100), rules, deletions as query, from, through → rows left
        type Case<'a> = (u64, &'a [StreamRetention], &'a [(&'a str, i64, i64)], &'a str);
        let cases: [Case<'_>; 10] = [
            (0, &[], &[], all),
            (90, &[], &[], all),
            (89, &[], &[], "a@20=y a@30=x b@30=z"),
            (1, &[], &[], ""),
            (0, &streams, &[], "a@10=x a@20=y a@30=x b@30=z"),
            (0, &[], &[("{app=\"a\"}", 10, 20)], "a@30=x b@10=x b@30=z"),
            (0, &[], &[("{} |= \"x\"", 0, 10)], "a@20=y a@30=x b@30=z"),
            (0, &[], &[("{app=\"a\"} | trace=\"x\"", 0, 99)], "a@20=y b@10=x b@30=z"),
            (0, &[], &[("{app=\"a\"}", 0, 99), ("{app=~\".+\"} != \"z\"", 0, 99)], "b@30=z"),
            (0, &[], &[("{app=\"a\"}", 40, 99)], all),
        ];
        for (period, rules, deletions, expect) in cases {
            let limits = Limits {
                retention_period: Period::secs(period),
                retention_stream: rules.to_vec(),
                ..Limits::default()
            };
            let second = Timestamp::from_secs;
            let deletion = |&(query, from, through): &(&str, i64, i64)| {
                Deletion::new(query, second(from), second(through)).unwrap()
            };
            let deletions: Vec<_> = deletions.iter().map(deletion).collect();
            let mut visible = Visible::new(Retention::new(&limits).unwrap(), second(100), deletions);
            assert_eq!(text(&visible.keep(rows(all)).unwrap()), expect, "{period} {rules:?}");
        }
    }

    #[test]
    fn later_arrivals_are_not_deleted() {
        let second = Timestamp::from_secs;
        let deletion = |query| Deletion::new(query, second(0), second(99)).unwrap().arrived_by(Some(1));
        for (query, left) in [("{app=\"a\"}", "a@3=x b@1=x"), ("{} |= \"x\"", "a@2=y a@3=x b@1=x")] {
            let mut visible = Visible::new(Retention::forever(), second(100), vec![deletion(query)]);
            assert_eq!(text(&visible.keep(rows("a@1=x a@2=y a@3=x b@1=x")).unwrap()), left, "{query}");
            assert_eq!(visible.deletions()[0].marked(), 4 - left.split(' ').count() as u64);
        }
    }

    #[test]
    fn deletions_report_the_columns_they_need() {
        let second = Timestamp::from_secs;
        let visible = |query| {
            let deletion = Deletion::new(query, second(5), second(9)).unwrap();
            Visible::new(Retention::forever(), second(100), vec![deletion])
        };
        for (query, lines, metadata) in
            [("{a=\"b\"}", false, false), ("{a=\"b\"} |= \"x\"", true, false), ("{a=\"b\"} | trace=\"x\"", false, true)]
        {
            let visible = visible(query);
            assert_eq!(visible.needs_lines((second(0), second(6))), lines, "{query}");
            assert_eq!(visible.needs_metadata((second(0), second(6))), metadata, "{query}");
            assert!(!visible.needs_lines((second(10), second(60))) && visible.shows_all((second(10), second(60))));
            assert!(!visible.shows_all((second(9), second(10))));
        }
        for bad in ["{", "{a=\"b\"} | regexp \"(\"", "count_over_time({a=\"b\"}[1m])"] {
            assert!(Deletion::new(bad, second(0), second(1)).is_err(), "{bad}");
        }
    }

    #[test]
    fn a_request_that_is_too_costly_never_shows_its_rows() {
        let second = Timestamp::from_secs;
        let deletion = |stages: &str| Deletion::new(&format!("{{}} {stages}"), second(0), second(5)).unwrap();
        let visible = |deletion| Visible::new(Retention::forever(), second(100), vec![deletion]);
        let stages = r#"| line_format `{{repeat (int __line__) "x"}}` | drop __error__ |= "xx""#;
        let all = "a@1=1 a@2=2 a@3=9999999 a@9=9999999";
        let mut reader = visible(deletion(stages).hiding_undecided());
        assert_eq!(text(&reader.keep(rows(all)).unwrap()), "a@1=1 a@9=9999999");
        assert!(reader.deletions()[0].problem().unwrap().contains("result longer than"));
        assert!(visible(deletion(stages)).keep(rows(all)).is_err(), "a rewrite must not remove the undecided row");

        let stages = r#"| line_format `{{repeat 1000000 "x"}}`"#.repeat(100);
        let mut reader = visible(deletion(&stages).hiding_undecided());
        assert!(reader.keep(rows(all)).unwrap_err().to_string().contains("work limit"));
        assert_eq!(text(&reader.keep(rows("a@9=1")).unwrap()), "a@9=1");

        for stages in [format!("| regexp `(?P<a>{})`", "(a?)".repeat(2000)), format!("|~ `{}`", r"\pL".repeat(2000))] {
            let error = visible(deletion(&stages)).keep(rows(all)).unwrap_err();
            assert!(error.to_string().contains("cannot be evaluated"), "{error}");
        }
    }
}
