//! The refused, dropped and expired lines that a query might have found.

use std::time::Duration;

use skald_logql::LogExpr;
use tokio::time::timeout;

use super::{Inquiry, wording::Reason};
use crate::explore::{RefusalsRequest, report_refusals};

/// The other reasons are useful without the record, which needs the bucket.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Number of reasons for refusals that are told.
const TOLD_MAX: usize = 3;

impl Inquiry<'_> {
    /// Returns the `reason` why `log` finds nothing, and the refusals and expired lines of its streams.
    pub(super) async fn with_refusals(self, log: &LogExpr, reason: Reason) -> Vec<Reason> {
        let log = self.request.scope.with_label_matchers(log.clone());
        let selector = LogExpr { matchers: log.matchers, stages: Vec::new() }.to_string();
        let request = RefusalsRequest::of_query(self.start_ns, self.end_ns);
        let selected = (self.request.scope.clone(), selector.clone());
        let reporting = report_refusals(self.engine, Some(selected), request, &self.request.memory);
        let Ok(Ok((refusals, _))) = timeout(TIMEOUT, reporting).await else { return vec![reason] };

        let certain = refusals.reasons.iter().take(TOLD_MAX).map(|total| Reason::refused(&selector, total));
        if !reason.lacks_streams() {
            return [reason].into_iter().chain(certain).collect();
        }
        // Expired lines are older than those that a query finds, so they explain only a range without lines.
        let expired = refusals.expired.as_ref().map(|expired| Reason::expired(&selector, &expired.total));
        if refusals.reasons.is_empty() && expired.is_none() {
            return [reason].into_iter().chain(refusals.unattributed.first().map(Reason::maybe_refused)).collect();
        }
        // It would mislead to say that there is no such stream.
        certain.chain(expired).chain(reason.has_timestamp().then_some(reason)).collect()
    }
}
