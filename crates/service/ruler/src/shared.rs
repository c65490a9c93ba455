//! State shared by the API, the manager and the evaluation tasks. It depends on none of them.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use skald_config::{LimitsHandle, RulerConfig};
use skald_ring::RingView;
use skald_runtime::Clock;
use tokio::sync::{Notify, Semaphore};

use crate::{
    frontend::Frontend,
    group::Group,
    links::Links,
    metrics::Metrics,
    notify::Notifier,
    remote::RemoteWriter,
    rules::{GroupKey, RuleStore},
    state::StateStore,
};

/// State shared by the parts of a ruler.
pub(crate) struct Shared {
    pub(crate) id: String,
    pub(crate) config: Arc<RulerConfig>,
    pub(crate) renewal: Duration,
    pub(crate) path_prefix: String,
    pub(crate) limits: LimitsHandle,
    pub(crate) ring: Arc<dyn Fn() -> RingView + Send + Sync>,
    pub(crate) clock: Clock,
    pub(crate) rules: RuleStore,
    pub(crate) states: StateStore,
    pub(crate) frontend: Frontend,
    /// Client for the other rulers.
    pub(crate) client: reqwest::Client,
    pub(crate) token: http::HeaderValue,
    /// URL scheme of the other rulers.
    pub(crate) scheme: &'static str,
    /// One permit per query in flight.
    pub(crate) queries: Semaphore,
    pub(crate) links: Links,
    pub(crate) notifier: Notifier,
    pub(crate) remote: RemoteWriter,
    pub(crate) metrics: Metrics,
    /// The groups that this ruler evaluates.
    pub(crate) running: Mutex<BTreeMap<GroupKey, Arc<Group>>>,
    /// Notified when this process changes the rules.
    pub(crate) changed: Notify,
}
