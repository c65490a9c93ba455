//! The processes of a history, which run in turns while the client pushes and queries.

use std::{collections::BTreeMap, time::Duration};

use anyhow::{Context, Result, ensure};
use futures::FutureExt;
use skald_disk::{Loss, SimDisk};
use skald_gossip::Gossip;
use skald_model::{TenantId, Timestamp};
use tokio::task::JoinHandle;

use crate::{
    alerting::Alerting,
    client::{Answer, Client, Query},
    coverage::CUTOFF,
    environment::{Environment, INGESTERS, Role},
    fault::Fault,
    http::Server,
    line::{LATE_TENANT, TENANTS},
    process::{Blocking, Process, TICK},
    question::{Kind, Question},
    roles::{Start, Started},
    scenario::Scenario,
    storage::Volume,
};

/// Average ticks between two pushes, two queries, and two delete requests.
const PUSH_TICKS: usize = 15;
const QUERY_TICKS: usize = 50;
const DELETE_TICKS: usize = 600;

/// With zones, only one tick in this many has load. Rules and the check of progress add their own.
const ZONED_LOAD_TICKS: usize = 4;

/// Interval between rounds of gossip among zones.
const GOSSIP_INTERVAL: Duration = Duration::from_millis(200);

/// Timeout of every wait, in virtual time.
const WAIT_MAX: Duration = Duration::from_secs(90);

/// The way in which a process ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    Kill,
    Terminate,
}

pub(crate) struct Cluster {
    pub(crate) environment: Environment,
    pub(crate) volumes: Vec<Volume>,
    pub(crate) client: Client,
    pub(crate) alerting: Alerting,
    processes: BTreeMap<Role, Process>,
    /// The processes that have finished starting.
    started: BTreeMap<Role, Started>,
    /// The key of the root whose cutoffs the reference has.
    seen_root: Option<String>,
}

impl Cluster {
    pub(crate) fn start(seed: u64, scenario: Scenario) -> Result<Self> {
        let environment = Environment::new(seed, scenario);
        let mut cluster = Self {
            volumes: (0..INGESTERS).map(|_| Volume(SimDisk::new(environment.random()))).collect(),
            client: Client::new(environment.fork()),
            environment,
            alerting: Alerting::default(),
            processes: BTreeMap::new(),
            started: BTreeMap::new(),
            seen_root: None,
        };
        cluster.start_stopped()?;
        Ok(cluster)
    }

    pub(crate) fn has_replicas(&self) -> bool {
        self.environment.ring.replication_factor > 1
    }

    /// All processes, in the order in which they start.
    pub(crate) fn roles(&self) -> Vec<Role> {
        let peers = 0..self.environment.scenario.peers;
        let mut roles = Vec::from_iter((0..self.volumes.len()).map(Role::Ingester));
        roles.extend(peers.clone().map(Role::IndexGateway));
        roles.extend(peers.clone().map(Role::Compactor));
        let zones = 0..self.environment.scenario.zones;
        roles.extend(zones.clone().flat_map(|zone| [Role::Distributor(zone), Role::Frontend(zone)]));
        roles.extend(peers.map(Role::Querier));
        if self.environment.scenario.has_zones() {
            roles.extend(zones.map(Role::Ruler));
        }
        roles
    }

    pub(crate) fn start_stopped(&mut self) -> Result<()> {
        for role in self.roles() {
            if !self.processes.contains_key(&role) {
                self.restart(role)?;
            }
        }
        Ok(())
    }

    /// Kills the process if it runs, starts it, and waits until it serves.
    pub(crate) fn restart(&mut self, role: Role) -> Result<()> {
        self.kill(role);
        let starting = self.spawn(role)?;
        self.finish_start(role, starting)
    }

    fn spawn(&mut self, role: Role) -> Result<JoinHandle<Result<Started>>> {
        tracing::info!("starts {role:?}");
        let start = Start::new(self.environment.fork_for(role), role);
        let starting = match role {
            Role::IndexGateway(_) => start.index_gateway().boxed(),
            Role::Ingester(number) => start.ingester(self.volumes[number].0.clone()).boxed(),
            Role::Compactor(_) => start.compactor().boxed(),
            Role::Distributor(_) => start.distributor().boxed(),
            Role::Frontend(_) => start.frontend(self.alerting.clone()).boxed(),
            Role::Ruler(_) => start.ruler(self.alerting.clone()).boxed(),
            Role::Querier(_) => start.querier().boxed(),
        };
        let is_ruler = matches!(role, Role::Ruler(_));
        // The blocking work of these roles waits for their own tasks, and so needs real threads. The operating system
        // schedules the threads, so a seed need not repeat the same history.
        let has_workers = is_ruler || matches!(role, Role::Querier(_) | Role::Frontend(_));
        let process = Process::new(if has_workers { Blocking::OnThreads } else { Blocking::Inline }, is_ruler)?;
        let starting = process.handle().spawn(starting);
        self.processes.insert(role, process);
        Ok(starting)
    }

    fn finish_start(&mut self, role: Role, starting: JoinHandle<Result<Started>>) -> Result<()> {
        self.run_until(&format!("the start of {role:?}"), |_| starting.is_finished())?;
        self.started.insert(role, starting.now_or_never().context("a finished task")???);
        Ok(())
    }

    pub(crate) fn kill(&mut self, role: Role) {
        self.started.remove(&role);
        let Some(process) = self.processes.remove(&role) else { return };
        tracing::info!("kills {role:?}");
        drop(process);
        match role {
            // The copy has no locks or open files.
            Role::Ingester(number) => {
                self.volumes[number] = self.volumes[number].copy().expect("a simulated disk can be read");
            }
            Role::Compactor(_) => self.client.reference.doubt_new_cutoffs(self.environment.clock.now_ns()),
            Role::IndexGateway(_) | Role::Querier(_) | Role::Frontend(_) => self.client.allow_failures(true),
            Role::Distributor(_) | Role::Ruler(_) => {}
        }
    }

    /// Stops an ingester, starts it with an empty volume, and waits for nothing but its readiness.
    pub(crate) fn replace_volume(&mut self, number: usize, stop: Stop) -> Result<()> {
        let role = Role::Ingester(number);
        if stop == Stop::Terminate {
            let stopping = self.started[&role].terminate();
            self.run_until(&format!("the end of {role:?}"), |_| stopping.is_finished())?;
        }
        self.kill(role);
        self.volumes[number] = Volume(SimDisk::new(self.environment.random()));
        self.restart(role)?;
        self.run_until(&format!("the readiness of {role:?}"), |cluster| cluster.is_ready(role))
    }

    /// Scales an ingester down.
    pub(crate) fn remove_ingester(&mut self, number: usize) -> Result<()> {
        let role = Role::Ingester(number);
        let leaving = self.started[&role].leave();
        self.run_until(&format!("the end of {role:?}"), |_| leaving.is_finished())?;
        self.kill(role);
        leaving.now_or_never().context("a finished task")??
    }

    pub(crate) fn is_ready(&self, role: Role) -> bool {
        self.started.get(&role).is_some_and(Started::is_ready)
    }

    /// Starts `count` empty ingesters at once.
    pub(crate) fn add_ingesters(&mut self, count: usize) -> Result<()> {
        let mut starting = Vec::new();
        for role in (self.volumes.len()..).take(count).map(Role::Ingester) {
            self.volumes.push(Volume(SimDisk::new(self.environment.random())));
            starting.push((role, self.spawn(role)?));
        }
        starting.into_iter().try_for_each(|(role, starting)| self.finish_start(role, starting))
    }

    /// Kills all processes. The ring is lost, and disks lose some of what was not synced.
    pub(crate) fn cut_power(&mut self) {
        self.volumes.iter().for_each(|volume| volume.0.crash(Loss::Some));
        self.roles().into_iter().for_each(|role| self.kill(role));
        self.environment.gossip = Gossip::in_process(self.environment.clock.clone());
    }

    /// Runs the cluster under load. Like all ways to run it, this fails at the first wrong answer.
    pub(crate) fn run_for(&mut self, duration: Duration) -> Result<()> {
        let end = self.environment.elapsed() + duration;
        self.run_until("the end", |cluster| cluster.environment.elapsed() >= end)
    }

    /// Runs the cluster under load until `event` has happened.
    pub(crate) fn run_until(&mut self, event: &str, has_happened: impl Fn(&Self) -> bool) -> Result<()> {
        let deadline = self.environment.elapsed() + WAIT_MAX;
        while !has_happened(self) {
            ensure!(self.environment.elapsed() < deadline, "waited in vain for {event}");
            self.send_load();
            self.step()?;
        }
        Ok(())
    }

    /// Runs the cluster without load.
    pub(crate) fn rest(&mut self, duration: Duration) -> Result<()> {
        (0..duration.as_millis() / TICK.as_millis()).try_for_each(|_| self.step())
    }

    /// Queries all lines of `tenant` under load, and checks the answer.
    pub(crate) fn all_lines(&mut self, tenant: &'static str) -> Result<Answer> {
        let query = self.ask(Question::all_lines(&self.environment, tenant))?;
        self.run_until("an answer", |_| query.is_finished())?;
        self.client.check(query)
    }

    /// Asks the questions at once and without load, and checks the answers.
    pub(crate) fn ask_at_rest(&mut self, questions: Vec<Question>) -> Result<()> {
        let mut queries = questions.into_iter().map(|question| self.ask(question)).collect::<Result<Vec<_>>>()?;
        let deadline = self.environment.elapsed() + WAIT_MAX;
        while !queries.is_empty() {
            ensure!(self.environment.elapsed() < deadline, "waited in vain for answers");
            self.step()?;
            for query in queries.extract_if(.., |query| query.is_finished()) {
                self.client.check(query)?.map_err(anyhow::Error::msg)?;
            }
        }
        Ok(())
    }

    pub(crate) fn ask(&self, question: Question) -> Result<Query> {
        let server = self.server_for(&question).context("a running server")?;
        Ok(self.client.ask(&server, question))
    }

    fn server_for(&self, question: &Question) -> Option<Server> {
        self.server(if question.kind == Kind::Tail {
            self.any_peer(Role::Querier)
        } else {
            self.any_zone(Role::Frontend)
        })
    }

    pub(crate) fn server(&self, role: Role) -> Option<Server> {
        self.started.get(&role).map(|started| started.server.clone())
    }

    fn any_peer(&self, role: fn(usize) -> Role) -> Role {
        role(self.environment.below(self.environment.scenario.peers))
    }

    /// The load ignores readiness, because no process may give a wrong answer.
    fn any_zone(&self, role: fn(usize) -> Role) -> Role {
        let scenario = &self.environment.scenario;
        role(if scenario.has_zones() { self.environment.below(scenario.zones) } else { 0 })
    }

    fn send_load(&mut self) {
        let environment = &self.environment;
        if environment.scenario.has_zones() && !environment.one_in(ZONED_LOAD_TICKS) {
            return;
        }
        if environment.one_in(PUSH_TICKS)
            && let Some(distributor) = self.server(self.any_zone(Role::Distributor))
        {
            let missed = Role::Ingester(environment.below(self.volumes.len()));
            let is_lossy = self.has_replicas() && !environment.scenario.has_zones() && !environment.one_in(4);
            environment.network.lose_pushes_to(is_lossy.then(|| missed.address()));
            self.client.push(&distributor);
        }
        if environment.scenario.has_deletes
            && environment.one_in(DELETE_TICKS)
            && let Some(compactor) = self.server(self.any_peer(Role::Compactor))
        {
            self.client.delete_any(&compactor);
        }
        // A query waits in the scheduler for as long as there is no querier.
        if let Some(question) = self.client.next_question(environment.one_in(QUERY_TICKS))
            && let Some(server) = self.server_for(&question)
            && self.started.contains_key(&Role::Querier(0))
        {
            self.client.ask_in_background(&server, question);
        }
    }

    fn step(&mut self) -> Result<()> {
        self.environment.advance(TICK);
        let time = self.environment.elapsed();
        if time.as_millis().is_multiple_of(GOSSIP_INTERVAL.as_millis()) {
            self.environment.spread_gossip();
        }
        for (role, process) in &mut self.processes {
            let _span = tracing::info_span!("process", ?time, ?role).entered();
            if self.environment.has(Fault::Hung(*role)) { process.hang() } else { process.step() }
        }
        if self.environment.scenario.has_size_limit {
            self.note_cutoffs()?;
        }
        self.client.receive().with_context(|| format!("at {time:?}"))
    }

    /// Only the compactors know where a limit on size cuts.
    fn note_cutoffs(&mut self) -> Result<()> {
        let Some(root) = self.environment.bucket.newer_root(&mut self.seen_root)? else { return Ok(()) };
        for tenant in TENANTS.into_iter().chain([LATE_TENANT]) {
            let cutoff = root.cutoff(&TenantId::new(tenant)?);
            if cutoff > Timestamp::MIN {
                self.environment.coverage.note(CUTOFF);
                self.client.reference.see_cutoff(tenant, cutoff.0, self.environment.clock.now_ns());
            }
        }
        Ok(())
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.environment.network.clear();
        self.environment.coverage.finish();
    }
}
