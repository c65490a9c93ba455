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

/// What the parts of a ruler share.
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
    /// To the other rulers.
    pub(crate) client: reqwest::Client,
    pub(crate) token: http::HeaderValue,
    /// The scheme of their URLs.
    pub(crate) scheme: &'static str,
    /// One permit for each query under way.
    pub(crate) queries: Semaphore,
    pub(crate) links: Links,
    pub(crate) notifier: Notifier,
    pub(crate) remote: RemoteWriter,
    pub(crate) metrics: Metrics,
    /// The groups that are evaluated here.
    pub(crate) running: Mutex<BTreeMap<GroupKey, Arc<Group>>>,
    /// The rules were changed by this process.
    pub(crate) changed: Notify,
}
