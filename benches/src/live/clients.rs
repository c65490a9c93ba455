//! The agents and the dashboard of one cluster.

use std::{
    cell::RefCell,
    collections::BTreeMap,
    ops::Range,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use futures::future::{join_all, try_join_all};
use skald_testkit::Client;
use tokio::{sync::watch, time::sleep};

use super::{
    clock,
    queries::{self, Request},
    tally::Tally,
    traffic::{Agent, Push},
};

const REFRESH_SECONDS: i64 = 10;
/// At this interval, a refresh waits for all lines up to its end, so that all clusters must answer alike.
const COMPARISON_SECONDS: i64 = 60;
const RETRY_DELAY: Duration = Duration::from_millis(500);
const ATTEMPTS_MAX: usize = 60;

pub(super) struct Clients {
    /// Pushes to the distributors in turn.
    writer: Client,
    reader: Client,
    sent: RefCell<Tally>,
    acknowledged: RefCell<Tally>,
    /// For each agent, the second up to which its lines are acknowledged.
    progress: watch::Sender<Vec<i64>>,
    pub(super) observed: RefCell<Observed>,
}

#[derive(Default)]
pub(super) struct Observed {
    /// Without the history and retries.
    pub(super) line_bytes: u64,
    pub(super) failed_pushes: u64,
    /// Times from the schedule to the acknowledgement.
    pub(super) push_delays: Vec<Duration>,
    /// Time from the start of the load to the last acknowledgement.
    pub(super) push_time: Duration,
    /// Times of the refreshes, by the second at which they were due.
    pub(super) refresh_times: BTreeMap<i64, Duration>,
    /// Times of the responses during the load, by query.
    pub(super) panel_times: BTreeMap<String, Vec<Duration>>,
    /// The answers to compare between clusters.
    pub(super) answers: Vec<Answer>,
    /// Failed queries and wrong counts.
    pub(super) faults: Vec<String>,
}

pub(super) struct Answer {
    pub(super) question: String,
    /// `None` if the query failed.
    pub(super) body: Option<String>,
}

impl Clients {
    pub(super) fn new(writer: Client, reader: Client) -> Self {
        Self {
            writer,
            reader,
            sent: RefCell::default(),
            acknowledged: RefCell::default(),
            progress: watch::Sender::new(Vec::new()),
            observed: RefCell::default(),
        }
    }

    /// Makes every push and refresh of the `seconds`, on time or as soon as the previous one has ended.
    pub(super) async fn run(&self, agents: Vec<Agent>, seconds: Range<i64>) -> Result<()> {
        self.progress.send_replace(vec![0; agents.len()]);
        let agents = agents.into_iter().enumerate().map(|(number, agent)| self.run_agent(number, agent, &seconds));
        tokio::try_join!(try_join_all(agents), self.run_dashboard(seconds.clone()))?;
        Ok(())
    }

    async fn run_agent(&self, number: usize, mut agent: Agent, seconds: &Range<i64>) -> Result<()> {
        while let Some(push) = agent.recv().await {
            sleep(clock::until(push.due)).await;
            self.push(&push).await?;
            self.progress.send_modify(|progress| progress[number] = push.through);
            self.observed.borrow_mut().line_bytes += push.body.line_bytes;
            self.observed.borrow_mut().push_delays.push(push.due.elapsed().unwrap_or_default());
            if push.is_retried {
                sleep(RETRY_DELAY).await;
                self.send(&push).await?;
            }
        }
        ensure!(self.progress.borrow()[number] == seconds.end, "agent {number} ran out of lines");
        self.observed.borrow_mut().push_time = clock::at(seconds.start).elapsed().unwrap_or_default();
        Ok(())
    }

    pub(super) async fn push(&self, push: &Push) -> Result<()> {
        self.sent.borrow_mut().add(&push.lines);
        self.send(push).await?;
        self.acknowledged.borrow_mut().add(&push.lines);
        Ok(())
    }

    async fn send(&self, push: &Push) -> Result<()> {
        if push.body.lines == 0 {
            return Ok(());
        }
        for attempt in 1.. {
            match self.writer.push_body(push.body.bytes.to_vec(), "application/x-protobuf").await? {
                (204, _) => break,
                (429 | 500.., _) if attempt < ATTEMPTS_MAX => self.observed.borrow_mut().failed_pushes += 1,
                (status, text) => bail!("a push failed: {status} {text}"),
            }
            sleep(RETRY_DELAY).await;
        }
        Ok(())
    }

    async fn run_dashboard(&self, seconds: Range<i64>) -> Result<()> {
        for end in (seconds.start + 1..=seconds.end).filter(|second| second % REFRESH_SECONDS == 0) {
            sleep(clock::until(clock::at(end))).await;
            let is_compared = end % COMPARISON_SECONDS == 0;
            if is_compared {
                self.progress.subscribe().wait_for(|agents| agents.iter().all(|&through| through >= end)).await?;
            }
            let times = self.refresh(end, is_compared).await?;
            let mut observed = self.observed.borrow_mut();
            observed.refresh_times.extend(times.iter().map(|(_, time)| (end, *time)).max());
            for (query, time) in times {
                observed.panel_times.entry(query).or_default().push(time);
            }
        }
        Ok(())
    }

    /// Requests all panels at once, and checks the count of lines. Returns each query with the time of its response.
    pub(super) async fn refresh(&self, end: i64, is_compared: bool) -> Result<Vec<(String, Duration)>> {
        let panels = queries::panels(end)?;
        let acknowledged = self.acknowledged.borrow().clone();
        let started = Instant::now();
        let timed = panels.iter().map(|panel| async move { (self.ask(panel).await, started.elapsed()) });
        let (answers, times): (Vec<Answer>, Vec<Duration>) = join_all(timed).await.into_iter().unzip();
        let mut observed = self.observed.borrow_mut();
        if let Some(body) = &answers[0].body {
            let counted = Tally::of_graph(body).context("the first panel is not a graph of counts")?;
            let fault = counted.fault(&acknowledged, &self.sent.borrow(), end);
            observed.faults.extend(fault.map(|fault| format!("in the refresh at {end}, {fault}")));
        }
        if is_compared {
            observed.answers.extend(answers);
        }
        Ok(panels.into_iter().map(|panel| panel.query).zip(times).collect())
    }

    /// Keeps the values of all rules at `time` for the comparison.
    pub(super) async fn ask_rules(&self, time: i64) {
        for request in queries::rule_values(time) {
            let answer = self.ask(&request).await;
            self.observed.borrow_mut().answers.push(answer);
        }
    }

    async fn ask(&self, request: &Request) -> Answer {
        let question = format!("{} {:?}", request.query, request.parameters);
        let numbers: Vec<_> = request.parameters.iter().map(|(name, number)| (*name, number.to_string())).collect();
        let mut parameters = vec![("query", request.query.as_str())];
        parameters.extend(numbers.iter().map(|(name, number)| (*name, number.as_str())));
        let error = match self.reader.get(request.path, &parameters).await {
            Ok((200, body)) => return Answer { question, body: Some(body) },
            Ok((status, text)) => format!("{status} {}", text.trim()),
            Err(error) => format!("{error:#}"),
        };
        self.observed.borrow_mut().faults.push(format!("{question} failed: {error}"));
        Answer { question, body: None }
    }
}
