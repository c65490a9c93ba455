//! Whole queries in a model of frontends and of one querier, which has the default four slots. Times are milliseconds.

use std::{assert_matches, time::Duration};

use pb::task_outcome::Outcome;

use super::*;

const TIMEOUT: u64 = 60_000;
const TICK: u64 = 10;
const REPORT_PERIOD: u64 = 50;

/// The tasks of a query.
#[derive(Clone, Copy, Debug)]
enum Shape {
    OneTask,
    /// A task that is too large, and then eight parts at once.
    Divided,
    /// Eight rounds of two tasks, as in a search through ever older lines.
    Rounds,
}

const SHAPES: [Shape; 3] = [Shape::OneTask, Shape::Divided, Shape::Rounds];

#[derive(Clone, Debug)]
struct Client {
    /// The tenant, and the login after `@`.
    name: String,
    starts_at: u64,
    cost: u64,
    shape: Shape,
    timeout: u64,
    is_rule: bool,
    has_begun: bool,
    /// Its tasks wait for the bucket for ever.
    hangs: bool,
}

fn client(name: &str, starts_at: u64, cost: u64, shape: Shape) -> Client {
    let name = name.to_owned();
    Client { name, starts_at, cost, shape, timeout: TIMEOUT, is_rule: false, has_begun: false, hangs: false }
}

/// The status of a query, and its duration.
type Ending = (u32, u64);

struct Frontend {
    client: Client,
    /// The cost of each task, by round, the last round first. A task without cost is too large.
    rounds: Vec<Vec<u64>>,
    calls: Vec<(u64, oneshot::Receiver<Response>)>,
    ending: Option<Ending>,
}

struct ModelTask {
    tenant: String,
    cost: u64,
    used: f64,
    hangs: bool,
}

struct Model {
    rig: Rig,
    cores: f64,
    frontends: Vec<Frontend>,
    queued: BTreeMap<u64, ModelTask>,
    tasks: BTreeMap<u64, ModelTask>,
    paused: Vec<u64>,
    cpu_time: f64,
}

impl Model {
    /// Runs until all queries have ended. The querier has the fewest permits that it can have.
    fn run(cores: u32, clients: impl IntoIterator<Item = Client>) -> Self {
        let mut rig = Rig::new(8);
        rig.state.ready(rig.worker, pb::WorkerReady { slots: 4, admission_permits: 8, ..Default::default() }, rig.now);
        let frontend = |client: Client| {
            let rounds = match client.shape {
                Shape::OneTask => vec![vec![client.cost]],
                Shape::Divided => vec![vec![client.cost.div_ceil(8); 8], vec![0]],
                Shape::Rounds => vec![vec![client.cost.div_ceil(16); 2]; 8],
            };
            Frontend { client, rounds, calls: Vec::new(), ending: None }
        };
        let frontends = clients.into_iter().map(frontend).collect();
        let (queued, tasks, paused) = Default::default();
        let mut model = Self { rig, cores: cores.into(), frontends, queued, tasks, paused, cpu_time: 0.0 };
        let mut time = 0;
        while model.frontends.iter().any(|frontend| frontend.ending.is_none()) {
            (0..model.frontends.len()).for_each(|index| model.step_frontend(index, time));
            model.step_querier(time);
            time += TICK;
            model.rig.now += Duration::from_millis(TICK);
        }
        model.rig.state.dispatch(model.rig.now + Duration::from_secs(2));
        let state = &model.rig.state;
        assert!(state.queue.len() == 0 && state.retries.is_empty() && state.running.is_empty());
        assert!(state.queries.is_empty(), "{:?}", state.queries);
        model
    }

    fn step_frontend(&mut self, index: usize, time: u64) {
        let (state, now) = (&mut self.rig.state, self.rig.now);
        let Frontend { client, rounds, calls, ending } = &mut self.frontends[index];
        let (Some(age), None) = (time.checked_sub(client.starts_at), &ending) else { return };
        if calls.is_empty() {
            for cost in rounds.pop().unwrap() {
                let mut names = client.name.split('@').map(String::from);
                let request = pb::ExecuteRequest {
                    tenant: names.next().unwrap(),
                    actors: names.collect(),
                    request_id: index.to_string(),
                    timeout_ms: client.timeout - age,
                    is_rule: client.is_rule,
                    ticket: Some(pb::QueryTicket {
                        id: index as u64,
                        has_begun: client.has_begun,
                        refuse_after_ms: None,
                    }),
                    ..Default::default()
                };
                let task = ModelTask { tenant: request.tenant.clone(), cost, used: 0.0, hangs: client.hangs };
                let (response, outcome) = oneshot::channel();
                let number = state.add(request, response, now).unwrap();
                self.queued.insert(number, task);
                calls.push((number, outcome));
            }
        }
        let mut status = (age + TICK >= client.timeout).then_some(504);
        calls.retain_mut(|(number, outcome)| {
            if age >= client.timeout / 2 {
                assert!(state.admit_or_reject(*number, now));
            }
            let Ok(response) = outcome.try_recv() else { return true };
            let outcome = response.unwrap();
            client.has_begun |= outcome.has_begun;
            if let Some(Outcome::Error(error)) = outcome.outcome {
                assert_eq!(error.code, "overloaded");
                status = Some(error.status);
            }
            false
        });
        *ending = status.or((calls.is_empty() && rounds.is_empty()).then_some(200)).map(|status| (status, age));
        if ending.is_some() {
            calls.drain(..).for_each(|(number, _)| state.withdraw(number, Err(RpcError::Cancelled), now));
        }
    }

    fn step_querier(&mut self, time: u64) {
        while let Ok(message) = self.rig.messages.try_recv() {
            match message.message.unwrap() {
                Message::Start(start) => {
                    self.tasks.insert(start.id, self.queued.remove(&start.id).expect("no task is restarted"));
                }
                Message::Cancel(cancel) => self.finish(cancel.id),
                Message::Paused(paused) => self.paused = paused.ids,
            }
        }
        // Tenants share the cores equally, and then their tasks. One task can use all cores.
        let mut tenants = BTreeMap::<String, Vec<&mut ModelTask>>::new();
        for (id, task) in &mut self.tasks {
            if !task.hangs && !self.paused.contains(id) {
                tenants.entry(task.tenant.clone()).or_default().push(task);
            }
        }
        let of_tenant = self.cores * TICK as f64 / tenants.len() as f64;
        for tasks in tenants.into_values() {
            let of_task = of_tenant / tasks.len() as f64;
            for task in tasks {
                let used = of_task.min(task.cost as f64 - task.used);
                task.used += used;
                self.cpu_time += used;
            }
        }
        let ids = |holds: &dyn Fn(&ModelTask) -> bool| {
            self.tasks.iter().filter(|(_, task)| holds(task)).map(|(&id, _)| id).collect::<Vec<_>>()
        };
        let ended = ids(&|task| !task.hangs && task.used >= task.cost as f64 - 1e-6);
        let states = pb::TaskStates {
            waiting: ids(&|task| task.hangs),
            long: ids(&|task| task.hangs || task.used >= 50.0),
            cpu_ns: self.tasks.iter().map(|(&id, task)| (id, (task.used * 1e6) as u64)).collect(),
            is_full: false,
        };
        if time.is_multiple_of(REPORT_PERIOD) {
            self.rig.state.update(self.rig.worker, &states, self.rig.now);
        }
        ended.into_iter().for_each(|id| self.finish(id));
    }

    fn finish(&mut self, id: u64) {
        let Some(task) = self.tasks.remove(&id) else { return };
        let outcome = (task.cost == 0).then(|| Outcome::Shards(Default::default()));
        let outcome = Some(pb::TaskOutcome { outcome, ..Default::default() });
        let done = pb::TaskDone { id, outcome, cpu_ns: (task.used * 1e6) as u64 };
        self.rig.state.done(self.rig.worker, done, self.rig.now);
    }

    fn endings(&self) -> Vec<Ending> {
        self.frontends.iter().filter_map(|frontend| frontend.ending).collect()
    }

    fn count(&self, status: u32) -> usize {
        self.endings().iter().filter(|ending| ending.0 == status).count()
    }

    fn last(&self) -> Ending {
        *self.endings().last().unwrap()
    }
}

/// Queries of which four fit into the timeout. A `#` in the name stands for each query's number.
fn large(name: &str, count: u64, cores: u32, shape: Shape) -> impl Iterator<Item = Client> {
    let cost = TIMEOUT * u64::from(cores) / 4;
    (0..count).map(move |number| client(&name.replace('#', &number.to_string()), number * TICK, cost, shape))
}

#[tokio::test]
async fn three_of_many_large_queries_succeed_if_four_would_fit() {
    for (name, count) in [("a", 12), ("a@#", 12), ("#", 20), ("#", 5)] {
        for (cores, shape) in [1, 4].into_iter().flat_map(|cores| SHAPES.map(|shape| (cores, shape))) {
            let model = Model::run(cores, large(name, count, cores, shape));
            let case = format!("{name} on {cores} cores, {shape:?}: {:?}", model.endings());
            assert!(model.count(200) >= 3 && model.count(504) <= 2, "{case}");
            assert!(model.endings().iter().all(|&(status, time)| status != 429 || time == TIMEOUT / 2), "{case}");
        }
    }
}

#[tokio::test]
async fn a_small_query_passes_the_large_ones_of_any_owner() {
    for (name, count) in [("a", 30), ("a@#", 30), ("b", 60), ("#", 20)] {
        for (others, shape) in SHAPES.into_iter().zip(SHAPES.into_iter().rev()) {
            let model = Model::run(1, large(name, count, 1, others).chain([client("a", 15_000, 30, shape)]));
            let (status, time) = model.last();
            assert!(status == 200 && time < 1000, "{shape:?} beside {name} {others:?}: {status} after {time}");
        }
    }
}

#[tokio::test]
async fn many_small_queries_pass_the_large_ones_of_their_user() {
    let panels = std::iter::repeat_n(client("a", 1000, 20, Shape::OneTask), 200);
    let model = Model::run(1, large("a", 3, 1, Shape::Divided).chain(panels));
    assert_eq!(model.count(200), 203);
}

#[tokio::test]
async fn dashboards_starve_no_other_tenant_or_user() {
    for (names, other) in [(&["a"][..], "z"), (&["a", "b", "c", "d"], "z"), (&["a@1", "a@2", "a@3", "a@4"], "a@z")] {
        for shape in SHAPES {
            let panels = names.iter().flat_map(|name| std::iter::repeat_n(client(name, 0, 3000, shape), 20));
            let model = Model::run(1, panels.chain([client(other, 1000, 5000, shape)]));
            assert_eq!(model.last().0, 200, "{names:?} {shape:?}: {:?}", model.endings());
        }
    }
}

#[tokio::test]
async fn queries_with_a_long_timeout_and_exports_keep_no_other_query_from_its_turn() {
    for (has_begun, starts_at) in [(false, 2 * TIMEOUT), (true, 1000)] {
        let long = |name| Client { timeout: 20 * TIMEOUT, has_begun, ..client(name, 0, TIMEOUT, Shape::Divided) };
        let model = Model::run(1, [long("a"), long("b"), long("c"), client("d", starts_at, 10_000, Shape::Divided)]);
        assert_eq!(model.count(200), 4, "{:?}", model.endings());
    }
}

#[tokio::test]
async fn rules_and_started_exports_are_neither_paused_nor_rejected() {
    for (is_rule, has_begun) in [(true, false), (false, true)] {
        let exempt = Client { is_rule, has_begun, ..client("z", 10_000, 7000, Shape::Rounds) };
        let model = Model::run(1, large("#", 20, 1, Shape::Divided).chain([exempt]));
        // The query gets a quarter of the core, beside the three that have their turn.
        assert_matches!(model.last(), (200, ..35_000), "{:?}", model.endings());
    }
}

#[tokio::test]
async fn queries_that_wait_for_the_bucket_take_no_turn() {
    let hanging = large("#", 5, 1, Shape::OneTask).map(|client| Client { hangs: true, ..client });
    let model = Model::run(1, hanging.chain([client("z", 1000, 20_000, Shape::Divided)]));
    assert_matches!(model.last(), (200, ..21_000), "{:?}", model.endings());
}

#[tokio::test]
async fn a_query_that_only_waits_for_the_bucket_is_not_rejected() {
    let hanging = Client { hangs: true, ..client("z", 1000, 10, Shape::OneTask) };
    let model = Model::run(1, large("#", 3, 1, Shape::Divided).chain([hanging]));
    assert_eq!(model.last().0, 504);
}

#[tokio::test]
async fn an_overload_wastes_little_cpu_time() {
    // Queries arrive one after the other. Or they arrive at once, and all paused ones are rejected after only four seconds.
    let loads = [(500, 2 * TICK, 0.9), (100, 0, 0.87)];
    for case @ (shape, (count, interval, useful_min)) in SHAPES.into_iter().flat_map(|it| loads.map(|load| (it, load)))
    {
        let query = |number: u64| Client { timeout: 8000, ..client("a", number * interval, 320, shape) };
        let model = Model::run(1, (0..count).map(query));
        let useful = (model.count(200) * 320) as f64 / model.cpu_time;
        assert!(useful >= useful_min && model.count(504) == 0, "{case:?}: {useful}, {} timeouts", model.count(504));
        let discarded = model.rig.state.metrics.discarded.get_or_create(&user("a")).get();
        assert_eq!(discarded, model.count(429) as u64);
    }
}
