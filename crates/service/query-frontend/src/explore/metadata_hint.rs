//! The hint for a selector that finds nothing, because it names structured metadata that matchers do not test.
//!
//! Grafana's variables list the values of metadata too, so users put them into selectors.

use std::{num::NonZeroU64, time::Duration};

use skald_logql::{LogExpr, MatchOp, Matcher};
use skald_model::{Direction, Labels, SERVICE_NAME_LABEL, TimeRange};
use skald_wire::task::LogTask;

use crate::{
    dispatch::{Dispatcher, Limited, split::DAY_NS},
    merge::log_entries,
    request::RequestContext,
};

/// Bounds of the one task. It reads at most the last day of the range, and ends at the first line.
const BYTES_MAX: NonZeroU64 = NonZeroU64::new(600 << 20).expect("not zero");
const TIMEOUT: Duration = Duration::from_secs(1);

/// A selector that finds lines once some of its matchers are filters.
pub(crate) struct MetadataHint {
    /// The names of those matchers.
    pub(crate) names: Vec<String>,
    /// The query with the filters.
    pub(crate) log: LogExpr,
}

impl MetadataHint {
    /// Looks for a line that passes the matchers of `log` only by its metadata. A hint is no reason to fail a request, so
    /// there is none after an error.
    pub(crate) async fn find(
        dispatcher: &Dispatcher,
        request: &RequestContext,
        log: &LogExpr,
        (from, to): TimeRange,
    ) -> Option<Self> {
        let may_be_metadata = |name: &str| !name.starts_with("__") && !request.scope.tests_metadata(name);
        let mut suspects = log.matchers.clone();
        suspects.retain(|matcher| !matcher.matches_empty() && may_be_metadata(matcher.name()));
        if suspects.is_empty() {
            return None;
        }
        let (mut probe, names) = (LogExpr { matchers: log.matchers.clone(), stages: Vec::new() }, suspects.clone());
        let writing = dispatcher.work(move || {
            probe.test_metadata(&|name| names.iter().any(|matcher| matcher.name() == name));
            Ok(probe.to_string())
        });
        let (query, range) = (writing.await.ok()?, (from.max(to.saturating_sub(DAY_NS)), to));
        let task = LogTask {
            query,
            range,
            limit: 1,
            direction: Direction::Backward,
            bytes_max: Some(BYTES_MAX),
            columns: Vec::new(),
        };
        let request = request.with_own_read_limit().without_ticket();
        let done = tokio::time::timeout(TIMEOUT, dispatcher.run(&request, task)).await.ok()?.ok()?;
        let Limited::Complete(outcome) = done.0 else { return None };
        let entries = log_entries(&outcome).ok()?;
        Self::of_stream(log, &suspects, entries.iter().next()?.stream())
    }

    /// Returns the hint for a line of `stream` that passes the `suspects` as filters, unless its labels pass them.
    fn of_stream(log: &LogExpr, suspects: &[Matcher], stream: &Labels) -> Option<Self> {
        let lacking = suspects.iter().map(Matcher::name).filter(|name| stream.get(name).is_none());
        let mut names: Vec<String> = lacking.map(str::to_owned).collect();
        names.dedup();
        let mut log = log.clone();
        log.move_to_filters(&|name| names.iter().any(|moved| moved == name));
        if log.matchers.iter().all(Matcher::matches_empty) {
            let service = stream.get(SERVICE_NAME_LABEL).map(|service| (SERVICE_NAME_LABEL, service));
            let (name, value) = service.or_else(|| stream.iter().find(|(name, _)| !name.starts_with("__")))?;
            log.matchers.push(Matcher::new(name, MatchOp::Eq, value).ok()?);
        }
        (!names.is_empty()).then_some(Self { names, log })
    }

    /// Returns the hint as a sentence. It leaves out the query's own stages, which were not tried.
    pub(crate) fn text(&self) -> String {
        let is_moved = |filter: &&Matcher| self.names.iter().any(|name| name == filter.name());
        let stages = self.log.leading_filters().take_while(is_moved).cloned().map(Into::into).collect();
        let selector = LogExpr { matchers: self.log.matchers.clone(), stages };
        let verb = if self.names.len() == 1 { "is" } else { "are" };
        let names = self.names.join(" and ");
        format!("{names} {verb} structured metadata, which needs a filter after the selector: {selector} finds lines")
    }
}
