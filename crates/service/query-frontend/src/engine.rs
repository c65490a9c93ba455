//! State shared by all queries. Features are functions, and take only one of its members if that is all they need.

use std::sync::Arc;

use skald_wire::api::UsageGateways;

use crate::{dispatch::Dispatcher, refusal_record::RefusalRecord, results_cache::ResultsCache};

/// The services that queries use, and their settings.
pub(crate) struct Engine {
    pub(crate) dispatcher: Arc<Dispatcher>,
    pub(crate) cache: ResultsCache,
    pub(crate) gateways: UsageGateways,
    pub(crate) refusals: RefusalRecord,
    /// Whether the end of a metric query is rounded down to a step instead of up.
    pub(crate) align_with_step: bool,
}
