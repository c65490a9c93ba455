//! The client: pushes and deletes lines, asks questions, and checks each answer against the reference.

use std::{collections::VecDeque, ops::Range};

use anyhow::{Context, Result, ensure};
use axum::http::{Method, StatusCode};
use futures::FutureExt;
use serde_json::json;
use tokio::task::JoinHandle;

use crate::{
    environment::{DAY, Environment, HOUR, SECOND},
    http::{Parameters, Server},
    line::{Filter, Label, Line, Stage, Stream, TENANTS},
    question::{Kind, Question, Refusal, Tally},
    reference::{Reference, Removal},
    scenario::SHORT_PERIOD,
};

/// This many days of a stream with a label of this length make the root spill into a page.
const MANY_DAYS: usize = 24;
const LONG_LABEL: usize = 2_000;

/// A burst has enough bytes for a memory section, and is followed by enough questions to pay for it.
const BURST_ONE_IN: usize = 50;
const BURST_LINES: usize = 40;
const BURST_WORDS: usize = 800;
const BURST_QUESTIONS: usize = 10;

/// A retry repeats one of this many pushes before it.
const RETRY_DISTANCE: usize = 40;

/// The error of a query must name one of these.
const CAUSES: [&str; 7] = ["ingester", "gateway", "querier", "scheduler", "bucket", "store", "skaldctl"];

/// The number of keys of a correct answer, or the reason why the query failed.
pub(crate) type Answer = Result<usize, String>;

pub(crate) struct Query {
    question: Question,
    asked_at: i64,
    may_fail: bool,
    response: JoinHandle<Result<(Tally, Option<String>)>>,
}

impl Query {
    pub(crate) fn is_finished(&self) -> bool {
        self.response.is_finished()
    }
}

/// A push or a delete request.
#[derive(Clone, Debug)]
enum Change {
    Push(Range<usize>),
    Delete(usize),
}

/// The meaning of a warning that an answer may lack lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Warnings {
    /// No line can be missing, so a warning is wrong.
    Wrong,
    /// The cluster cannot know which lines are lost, but the reference does.
    Needless,
    /// An answer with a warning may lack any line. All others must be complete.
    Excusing,
}

pub(crate) struct Client {
    pub(crate) warnings: Warnings,
    pub(crate) tenants: Vec<&'static str>,
    pub(crate) reference: Reference,
    environment: Environment,
    /// The numbers of the lines of the last pushes.
    pushes: VecDeque<Range<usize>>,
    changes: Vec<(Change, JoinHandle<(StatusCode, String)>)>,
    queries: Vec<Query>,
    /// Questions to ask before any random one.
    urgent: Vec<Question>,
    may_fail: bool,
    next_spans_many_days: bool,
}

impl Client {
    pub(crate) fn new(environment: Environment) -> Self {
        Self {
            warnings: Warnings::Wrong,
            tenants: TENANTS.to_vec(),
            reference: Reference::new(environment.scenario),
            environment,
            pushes: VecDeque::new(),
            changes: Vec::new(),
            queries: Vec::new(),
            urgent: Vec::new(),
            may_fail: true,
            next_spans_many_days: false,
        }
    }

    /// Sets whether queries may fail, if they say why. Allowing it includes those that are running.
    pub(crate) fn allow_failures(&mut self, may_fail: bool) {
        self.may_fail = may_fail;
        self.queries.iter_mut().for_each(|query| query.may_fail |= may_fail);
    }

    pub(crate) fn push_many_days_next(&mut self) {
        self.next_spans_many_days = true;
    }

    pub(crate) fn push(&mut self, distributor: &Server) {
        let lines = self.new_lines();
        self.push_lines(distributor, lines);
    }

    /// Pushes `lines` of one stream, whose numbers continue those of the reference.
    pub(crate) fn push_lines(&mut self, distributor: &Server, lines: Vec<Line>) {
        let first = self.reference.len();
        for line in lines {
            self.reference.add_line(line, self.now());
        }
        self.pushes.push_front(first..self.reference.len());
        self.pushes.truncate(RETRY_DISTANCE);
        self.send(distributor, self.pushes[0].clone());
        if self.environment.one_in(self.environment.scenario.retried_one_in) {
            let distance = if self.environment.one_in(2) { 0 } else { self.environment.below(self.pushes.len()) };
            self.send(distributor, self.pushes[distance].clone());
        }
    }

    fn new_lines(&mut self) -> Vec<Line> {
        let environment = &self.environment;
        let (app, pod) = (Label::App.any_value(environment), Label::Pod.any_value(environment));
        let mut stream = Stream { tenant: environment.choose(&self.tenants), app, pod };
        let (mut count, mut age, mut gap, mut words) = (1 + environment.below(3), self.any_age(), 0, 1);
        if std::mem::take(&mut self.next_spans_many_days) {
            // No retention rule names this stream.
            (stream.app, stream.pod) = ("-".repeat(LONG_LABEL), "p0".to_owned());
            (count, age, gap) = (MANY_DAYS, 0, DAY);
        } else if environment.scenario.has_bursts && environment.one_in(BURST_ONE_IN) {
            (count, age, gap, words) = (BURST_LINES, 0, 1, BURST_WORDS);
            self.urgent = (0..BURST_QUESTIONS).map(|_| self.any_question(stream.tenant)).collect();
        }
        let timestamp = |at: usize| self.now() - age - at as i64 * gap;
        (0..count).map(|at| Line::new(environment, self.reference.len() + at, &stream, timestamp(at), words)).collect()
    }

    /// Most lines are punctual. Others are for the open window, about to expire, or for closed windows.
    fn any_age(&self) -> i64 {
        let short_period = SHORT_PERIOD.as_nanos() as i64;
        let ages = match self.environment.below(20) {
            0..11 => return 0,
            11..15 => 600 * SECOND..2400 * SECOND,
            15..17 => short_period - 20 * SECOND..short_period,
            17..19 => 3 * HOUR..4 * HOUR,
            _ => 26 * HOUR..27 * HOUR,
        };
        ages.start + self.environment.below((ages.end - ages.start) as usize) as i64
    }

    fn send(&mut self, distributor: &Server, numbers: Range<usize>) {
        self.reference.send_lines(numbers.clone(), self.now());
        let first = self.reference.line(numbers.start);
        let labels = json!({"job": "sim", "app": first.value(Label::App), "pod": first.value(Label::Pod)});
        let lines = numbers.clone().map(|number| self.reference.line(number));
        let values = Vec::from_iter(lines.map(|line| [line.timestamp.to_string(), line.text.clone()]));
        let body = json!({"streams": [{"stream": labels, "values": values}]}).to_string();
        let response = post(distributor, "push", Parameters::default(), first.tenant, body);
        self.changes.push((Change::Push(numbers), response));
    }

    pub(crate) fn delete_any(&mut self, compactor: &Server) {
        let (tenant, mut filter) = (self.environment.choose(&TENANTS), Filter::any(&self.environment, 2));
        filter.stage = match (filter.stage, self.environment.below(3)) {
            (_, 0) => Stage::Fast,
            (Stage::Text(kind), 1) => Stage::Without(kind),
            (stage, _) => stage,
        };
        self.delete(compactor, tenant, filter, self.environment.choose(&[5, 1200, 2 * 24 * 3600]));
    }

    /// Deletes the matching lines of the last `seconds`.
    pub(crate) fn delete(&mut self, compactor: &Server, tenant: &'static str, filter: Filter, seconds: i64) {
        let end = self.now() / SECOND - 1;
        let start = end - seconds;
        let parameters =
            Parameters::default().with("query", filter.logql(tenant)).with("start", start).with("end", end);
        tracing::info!(tenant, ?filter, start, end, "deletes");
        let removal = Removal { tenant, filter, times: start * SECOND..end * SECOND + 1, is_cutoff: false };
        let number = self.reference.add_removal(removal, self.now());
        self.changes.push((Change::Delete(number), post(compactor, "delete", parameters, tenant, String::new())));
    }

    /// The next question of the load, if one is urgent or `is_due`.
    pub(crate) fn next_question(&mut self, is_due: bool) -> Option<Question> {
        if !self.urgent.is_empty() && self.environment.one_in(10) {
            return self.urgent.pop();
        }
        is_due.then(|| self.any_question(self.environment.choose(&self.tenants)))
    }

    fn any_question(&self, tenant: &'static str) -> Question {
        let environment = &self.environment;
        match environment.below(4) {
            0 => Question::all_lines(environment, tenant),
            1 => {
                let panels = Question::panels(environment, tenant);
                panels[environment.below(panels.len())].clone()
            }
            _ => Question::new(environment, tenant, environment.choose(&Kind::all(environment))),
        }
    }

    pub(crate) fn ask_in_background(&mut self, server: &Server, question: Question) {
        self.queries.push(self.ask(server, question));
    }

    pub(crate) fn ask(&self, server: &Server, question: Question) -> Query {
        // A tail stays with its querier, however sick that is.
        let may_fail = self.may_fail || question.kind == Kind::Tail;
        let response = server.process.spawn(question.clone().ask(server.clone()));
        Query { question, asked_at: self.now(), may_fail, response }
    }

    /// Takes the responses that have arrived, and fails if an answer is wrong.
    pub(crate) fn receive(&mut self) -> Result<()> {
        let now = self.now();
        for (change, response) in self.changes.extract_if(.., |(_, response)| response.is_finished()) {
            let Some(Ok((status, text))) = response.now_or_never() else { continue };
            tracing::info!(?change, %status, text);
            ensure!(!status.is_client_error(), "{change:?} gets {status}: {text}");
            match change {
                _ if status != StatusCode::NO_CONTENT => {}
                Change::Push(numbers) => self.reference.acknowledge_lines(numbers, now),
                Change::Delete(number) => self.reference.acknowledge_removal(number, now),
            }
        }
        let finished: Vec<_> = self.queries.extract_if(.., |query| query.is_finished()).collect();
        finished.into_iter().try_for_each(|query| self.check(query).map(drop))
    }

    /// Fails unless a finished query has the answer of the reference, or has failed with a reason.
    pub(crate) fn check(&self, query: Query) -> Result<Answer> {
        Ok(self.check_with_warning(query)?.map(|(keys, _)| keys))
    }

    /// Like [`Client::check`], and returns the answer's warning of missing lines too.
    pub(crate) fn check_with_warning(&self, query: Query) -> Result<Result<(usize, Option<String>), String>> {
        let Query { question, asked_at, may_fail, response } = query;
        let answer = match response.now_or_never().context("a finished query")? {
            Err(error) if error.is_cancelled() => return Ok(Err("the server was killed".to_owned())),
            response => response?,
        };
        let (answer, warning) = match answer {
            Ok(answer) => answer,
            Err(error) => {
                let Refusal { status, text } = error.downcast().with_context(|| format!("{question:?}"))?;
                tracing::info!(?question, %status, text);
                // Tasks that hang can keep a query waiting.
                let is_overload = status == StatusCode::TOO_MANY_REQUESTS && text.contains("waits for its turn");
                let says_why =
                    is_overload || status.is_server_error() && CAUSES.iter().any(|cause| text.contains(cause));
                ensure!(may_fail && says_why, "{question:?} fails with {status}: {text}");
                return Ok(Err(text));
            }
        };
        let mut bounds = self.reference.bounds(question.tenant, &(asked_at..self.now()));
        ensure!(warning.is_none() || self.warnings != Warnings::Wrong, "{question:?} warns that {warning:?}");
        // A tail has no warnings.
        if self.warnings == Warnings::Excusing && (warning.is_some() || question.kind == Kind::Tail) {
            bounds.must.clear();
        }
        question.check(&answer, &bounds).with_context(|| format!("the answer to {question:?} is wrong"))?;
        if !answer.is_empty() {
            self.environment.coverage.note(&question.kind.name());
        }
        Ok(Ok((answer.len(), warning)))
    }

    fn now(&self) -> i64 {
        self.environment.clock.now_ns()
    }
}

fn post(
    server: &Server,
    path: &'static str,
    parameters: Parameters,
    tenant: &'static str,
    body: String,
) -> JoinHandle<(StatusCode, String)> {
    let called = server.clone();
    server.process.spawn(async move { called.request(Method::POST, path, &parameters, tenant, body).await })
}
