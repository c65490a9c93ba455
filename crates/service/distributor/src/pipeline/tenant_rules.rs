//! The ingestion rules of all tenants, with the state that outlives a push. `rules` has their effects on lines.

use std::sync::Arc;

use skald_http_formats::push::{PushBody, PushStream};
use skald_ingestion::{GrowthError, Rule, Rules, Throttle};

use crate::{
    push::{Push, PushError, Reason, RejectionEvent},
    rules::{self, RuleOutput},
    tenants::{PerLimits, PerTenant},
};

/// Compiled rules and their throttles.
pub(crate) struct TenantRules {
    compiled: PerLimits<Arc<Rules>>,
    throttles: PerTenant<Throttle>,
    /// Limit on the bytes that replacements add to one push.
    growth_bytes_max: usize,
}

impl TenantRules {
    pub(crate) fn new(growth_bytes_max: usize) -> Self {
        Self { compiled: PerLimits::default(), throttles: PerTenant::default(), growth_bytes_max }
    }

    /// Returns the rules of the push's tenant, or `None` if it has none.
    pub(crate) fn of(&self, push: &Push) -> Result<Option<Arc<Rules>>, PushError> {
        if push.limits.ingestion_rules.is_empty() {
            return Ok(None);
        }
        let rules = self.compiled.get(&push.limits, |limits| Rules::compile(&limits.ingestion_rules).map(Arc::new));
        // Going on without the rules could store secrets.
        rules.map(Some).map_err(|problems| PushError::Unavailable(problems.join("\n")))
    }

    /// Applies `rules` to `body`, and reserves memory for the result.
    pub(crate) fn apply<'a>(
        &self,
        push: &'a Push,
        rules: &[Rule],
        body: &'a PushBody<'a>,
    ) -> Result<RuleOutput<'a>, PushError> {
        let throttle = self.throttles.get(&push.sender.tenant, push.now);
        push.memory.reserve(body.streams.iter().map(PushStream::list_bytes).sum())?;
        let output = rules::apply(rules, body, &push.limits, &throttle, self.growth_bytes_max, &push.memory);
        push.memory.check()?;
        output.map_err(|GrowthError| self.reject_growth(push, &body.streams))
    }

    fn reject_growth(&self, push: &Push, streams: &[PushStream<'_>]) -> PushError {
        let max = self.growth_bytes_max;
        let text = format!(
            "the replacements of limits_config.ingestion_rules add more than {max} bytes to the push (see distributor.max_recv_msg_size and common.memory_limit), send smaller batches"
        );
        let entries = streams.iter().flat_map(|stream| &stream.entries);
        let lines = entries.clone().count() as u64;
        let bytes = entries.map(|entry| entry.line.len() as u64).sum();
        // The rules have not finished, so the labels may still have secrets.
        push.tally.fail(RejectionEvent::of_lines(Reason::PushTooLarge, lines, bytes, text.clone()));
        PushError::TooLarge(text)
    }
}
