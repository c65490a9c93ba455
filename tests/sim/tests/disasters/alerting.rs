//! What rulers call: a load balancer of the frontends, Alertmanager, and each other.
//!
//! A ruler's clients need sockets. So it gets servers on loopback ports, which run on its clock and apply the faults.

use std::{
    collections::{BTreeMap, HashMap},
    fs,
    future::pending,
    net::SocketAddr,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
};

use anyhow::Result;
use axum::{
    Router,
    body::Bytes,
    extract::{Request, State},
    http::{HeaderValue, StatusCode, request::Parts},
    middleware::{Next, from_fn},
    serve::ListenerExt,
};
use parking_lot::Mutex;
use serde_json::{Value, json};
use skald_monitor::Monitor;
use skald_ring::{INCARNATION_HEADER, Incarnation};
use skald_server::RULER_TOKEN;
use tokio::{net::TcpListener, time::sleep};

use crate::{
    environment::{Environment, Role},
    fault::Fault,
    http::Server,
    line::LATE_TENANT,
    network::CONNECT_TIMEOUT,
};

/// Each group has an alert for each app of this tenant. The load leaves it alone.
pub(crate) const ALERTED_TENANT: &str = LATE_TENANT;

/// Enough for each ruler to have one.
pub(crate) const GROUPS: usize = 6;

pub(crate) fn write_rules(directory: &Path) -> Result<()> {
    let group = |number: usize| {
        let expr = r#"sum by (app) (count_over_time({job="sim"}[5m])) > 0"#;
        let name = format!("g{number}");
        json!({"name": name, "interval": "5s", "rules": [{"alert": name, "expr": expr}]})
    };
    let folder = directory.join(ALERTED_TENANT);
    fs::create_dir_all(&folder)?;
    Ok(fs::write(folder.join("rules.yaml"), json!({"groups": Vec::from_iter((0..GROUPS).map(group))}).to_string())?)
}

/// The state that the servers of all rulers share.
#[derive(Clone, Default)]
pub(crate) struct Alerting(Arc<Mutex<Shared>>);

#[derive(Default)]
struct Shared {
    frontends: BTreeMap<Role, (Server, Monitor)>,
    rulers: HashMap<HeaderValue, Role>,
    /// The ruler that has last delivered an alert, by app and group.
    delivered: BTreeMap<String, BTreeMap<String, Role>>,
}

impl Alerting {
    pub(crate) fn add_frontend(&self, role: Role, server: Server, monitor: Monitor) {
        self.0.lock().frontends.insert(role, (server, monitor));
    }

    /// A ruler for each group whose alert for `app` has arrived.
    pub(crate) fn senders(&self, app: &str) -> Vec<Role> {
        self.0.lock().delivered.get(app).into_iter().flat_map(BTreeMap::values).copied().collect()
    }

    fn ready_frontend(&self, turn: usize) -> Option<(Role, Server)> {
        let shared = self.0.lock();
        let ready = shared.frontends.iter().filter(|(_, (_, monitor))| monitor.ready().is_ok());
        ready.cycle().nth(turn).map(|(role, (server, _))| (*role, server.clone()))
    }
}

/// The connections of one ruler.
#[derive(Clone)]
pub(crate) struct Links {
    alerting: Alerting,
    environment: Environment,
    ruler: Role,
    /// Chooses the frontend. Like a connection, it stays with one until that fails.
    turn: Arc<AtomicUsize>,
}

impl Links {
    pub(crate) fn new(alerting: Alerting, environment: Environment, ruler: Role, token: HeaderValue) -> Self {
        alerting.0.lock().rulers.insert(token, ruler);
        Self { alerting, environment, ruler, turn: Arc::new(AtomicUsize::new(ruler.number() + 1)) }
    }

    pub(crate) async fn serve_alertmanager(&self) -> Result<SocketAddr> {
        serve(Router::new().fallback(receive).with_state(self.clone())).await
    }

    pub(crate) async fn serve_frontends(&self) -> Result<SocketAddr> {
        serve(Router::new().fallback(forward).with_state(self.clone())).await
    }

    /// Serves the ruler's own `routes` to the rulers that reach it.
    pub(crate) async fn serve_peers(&self, routes: Router, incarnation: Incarnation) -> Result<SocketAddr> {
        let links = self.clone();
        let firewall = move |request: Request, next: Next| {
            let caller = links.alerting.0.lock().rulers[&request.headers()[RULER_TOKEN]];
            let is_cut = links.environment.has(Fault::NoCalls(caller, links.ruler));
            async move {
                if is_cut {
                    pending::<()>().await;
                }
                ([(INCARNATION_HEADER, incarnation.to_string())], next.run(request).await)
            }
        };
        serve(routes.layer(from_fn(firewall))).await
    }
}

async fn serve(routes: Router) -> Result<SocketAddr> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    // The kernel would delay small writes in real time, of which milliseconds are seconds here.
    let listener = listener.tap_io(|stream| _ = stream.set_nodelay(true));
    tokio::spawn(axum::serve(listener, routes).into_future());
    Ok(address)
}

async fn receive(State(links): State<Links>, body: Bytes) {
    if links.environment.has(Fault::NoAlertmanager(links.ruler)) {
        pending::<()>().await;
    }
    // A probe has no alerts.
    for alert in serde_json::from_slice::<Vec<Value>>(&body).unwrap_or_default() {
        let label = |name: &str| alert["labels"][name].as_str().unwrap_or_default().to_owned();
        links.alerting.0.lock().delivered.entry(label("app")).or_default().insert(label("alertname"), links.ruler);
    }
}

async fn forward(State(links): State<Links>, head: Parts, body: Bytes) -> (StatusCode, String) {
    let turn = links.turn.load(Relaxed);
    let frontend = links.alerting.ready_frontend(turn);
    let response = match frontend.filter(|(role, _)| !links.environment.has(Fault::NoCalls(links.ruler, *role))) {
        Some((_, server)) => {
            let request = Request::from_parts(head, body.into());
            server.process.clone().spawn(async move { server.send(request).await }).await.ok()
        }
        None => {
            sleep(CONNECT_TIMEOUT).await;
            None
        }
    };
    let (status, text) = response.unwrap_or((StatusCode::BAD_GATEWAY, String::new()));
    if status.is_server_error() {
        links.turn.fetch_max(turn + 1, Relaxed);
    }
    (status, text)
}
