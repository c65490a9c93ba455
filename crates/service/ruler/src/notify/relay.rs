//! Delivery through another ruler, for one that cannot reach a receiver.
//!
//! The alerts stay in their own queue, so they keep their order and their retries, and a webhook still gets each change
//! once. The other ruler posts them with its own settings, and never passes them on.

use std::{collections::HashMap, io, sync::Arc, time::Duration};

use futures::future::join_all;
use parking_lot::Mutex;
use reqwest::StatusCode;
use serde::{Deserialize, Serialize};
use skald_model::TenantId;
use skald_monitor::Monitor;
use skald_ring::Instance;
use tokio::{sync::OnceCell, time::Instant};

use super::WireAlert;
use crate::{client::ClientError, response::Rejection, rulers::Rulers};

/// Path at which a ruler takes a [`Relayed`] request.
pub(crate) const PATH: &str = "/ruler/relay";

/// Added to the other ruler's timeout, so that it reports that itself.
const TIMEOUT_MARGIN: Duration = Duration::from_secs(2);

/// Alerts for one receiver. Without alerts, it asks for a probe.
#[derive(Serialize, Deserialize)]
pub(crate) struct Relayed {
    /// `None` asks for the cluster's receivers.
    pub(super) tenant: Option<String>,
    /// The hash of the receiver's URL. So no secret travels, and only configured receivers can be called.
    pub(super) receiver: u64,
    /// Each with whether it is resolved.
    pub(super) alerts: Vec<(Arc<WireAlert>, bool)>,
}

/// The answer to [`Relayed`], unless the receiver has accepted it.
#[derive(Serialize, Deserialize)]
pub(crate) struct Refusal {
    status: u16,
    retry_after: Option<Duration>,
    text: String,
    /// True if no receiver has answered, so that `status` means nothing.
    is_unreachable: bool,
}

impl Refusal {
    fn unreachable(error: &impl ToString) -> Self {
        Self {
            status: StatusCode::BAD_GATEWAY.as_u16(),
            retry_after: None,
            text: error.to_string(),
            is_unreachable: true,
        }
    }
}

impl From<ClientError> for Refusal {
    fn from(error: ClientError) -> Self {
        match error {
            ClientError::Rejected(Rejection { status, retry_after, text }) => {
                Self { status: status.as_u16(), retry_after, text, is_unreachable: false }
            }
            error => Self::unreachable(&error),
        }
    }
}

/// The other rulers that may reach one receiver.
type Candidates = Arc<OnceCell<Vec<Arc<Instance>>>>;

/// Client of the other rulers.
pub(crate) struct Relay {
    pub(super) monitor: Monitor,
    rulers: Rulers,
    /// Recent searches by receiver, which the queues of all tenants share. Each expires within seconds.
    searches: Mutex<HashMap<u64, (Instant, Candidates)>>,
}

impl Relay {
    pub(crate) fn new(rulers: Rulers, monitor: Monitor) -> Self {
        Self { monitor, rulers, searches: Mutex::default() }
    }

    /// Returns a ruler whose probe of `receiver` passes, or else any that answers. Each `turn` gives the next, since a
    /// receiver may treat probes and alerts differently.
    pub(super) async fn find(&self, tenant: &TenantId, receiver: u64, turn: usize) -> Option<Arc<Instance>> {
        let search = {
            let mut searches = self.searches.lock();
            searches.retain(|_, (began, _)| began.elapsed() < self.monitor.timing().idle_period);
            Arc::clone(&searches.entry(receiver).or_insert_with(|| (Instant::now(), Candidates::default())).1)
        };
        let probes = async || {
            let answers = self.ask_all(Some(tenant), receiver).await;
            let has_any_passed = answers.iter().any(|(_, answer)| matches!(answer, Ok(None)));
            let is_candidate = |refusal: Option<Refusal>| refusal.is_none() || !has_any_passed;
            answers.into_iter().filter_map(|(ruler, answer)| answer.is_ok_and(is_candidate).then_some(ruler)).collect()
        };
        let candidates = search.get_or_init(probes).await;
        candidates.get(turn.checked_rem(candidates.len())?).cloned()
    }

    /// Checks that another ruler reaches the cluster's `receiver`, or that all have said that they do not. One that cannot
    /// be asked may be the only one that does.
    pub(super) async fn check(&self, receiver: u64) -> Result<(), String> {
        let mut result = Ok(());
        for (ruler, answer) in self.ask_all(None, receiver).await {
            match answer {
                Ok(None) => return Ok(()),
                Ok(Some(_)) => {}
                Err(error) => result = Err(format!("ruler {} cannot be asked to relay alerts: {error}", ruler.id)),
            }
        }
        result
    }

    /// Has `ruler` post the alerts, for which it may take `timeout`.
    pub(super) async fn send(&self, ruler: &Instance, request: &Relayed, timeout: Duration) -> Result<(), ClientError> {
        let answer = self.ask(ruler, request, timeout).await.unwrap_or_else(|error| Some(Refusal::unreachable(&error)));
        let Some(Refusal { status, retry_after, text, is_unreachable }) = answer else { return Ok(()) };
        let text = format!("through ruler {}: {text}", ruler.id);
        if is_unreachable {
            return Err(ClientError::Unrelayed(text));
        }
        let status = StatusCode::from_u16(status).unwrap_or(StatusCode::BAD_GATEWAY);
        Err(ClientError::Rejected(Rejection { status, retry_after, text }))
    }

    async fn ask_all(
        &self,
        tenant: Option<&TenantId>,
        receiver: u64,
    ) -> Vec<(Arc<Instance>, io::Result<Option<Refusal>>)> {
        let request = Relayed { tenant: tenant.map(TenantId::to_string), receiver, alerts: Vec::new() };
        let (others, timeout) = (self.rulers.others(), self.monitor.timing().probe_timeout);
        let calls: Vec<_> = others.iter().map(|ruler| self.ask(ruler, &request, timeout)).collect();
        let answers = join_all(calls).await;
        others.into_iter().zip(answers).collect()
    }

    async fn ask(&self, ruler: &Instance, request: &Relayed, timeout: Duration) -> io::Result<Option<Refusal>> {
        let mut body = serde_json::to_vec(request)?;
        if request.alerts.is_empty() {
            body.resize(body.len().max(skald_monitor::PROBE_BYTES), b' ');
        }
        let response = self.rulers.post(ruler, PATH, body, timeout + TIMEOUT_MARGIN).await?;
        response.json().await.map_err(io::Error::other)
    }
}
