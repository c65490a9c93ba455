//! A generated query as a task, and the comparison of its answers.

use std::fmt::{self, Debug, Display};

use skald_bench_corpus::Random;
use skald_logql::{
    Expr, LogExpr, MetricExpr, Optimizations,
    syntax::{ast::ResultStage, quote},
};
use skald_logql_engine::LogEntries;
use skald_logql_oracle::{
    generate::{Choices, Kind, Queries},
    reference::{self, Line, LogRequest, MetricRequest, Point, Row},
    results,
};
use skald_model::{DETECTED_LEVEL, Direction, RankOrder, Ranking};
use skald_wire::{
    labels_from_bytes,
    pb::{self, pick_task::Pick, query_task::Task, task_outcome::Outcome},
};

use crate::tests::fakes::{SECOND, TENANT, WINDOW, World};

pub(super) enum Query {
    Log(LogRequest, LogExpr),
    Metric(MetricRequest, MetricExpr),
    /// An instant query for a list of values. Only the labels of its series matter.
    Series(MetricRequest, MetricExpr),
}

/// A result in a fixed order.
#[derive(Debug)]
pub(super) enum Answer {
    Lines(Vec<Line>),
    Points(Vec<Point>),
    /// A row or a match of series has failed the query. Which one is reported depends on the order of reading.
    Failed(String),
}

impl Query {
    pub(super) fn generate(queries: &Queries<'_>, choices: &mut Choices<'_>) -> Self {
        if choices.once_in(3) || matches!(queries.pair, Some([_, Kind::Result])) {
            let (request, log) = queries.log(choices);
            // A frontend applies the interval, and gives an instant a length.
            return Self::Log(LogRequest { interval: 0, end: request.end.max(request.start + 1), ..request }, log);
        }
        let (request, expr) = queries.metric(choices);
        Self::Metric(request, expr)
    }

    /// Returns queries that Grafana sends about the structured metadata of `rows`: a link from a trace, and counts by level.
    pub(super) fn of_grafana(rows: &[Row], random: &mut Random) -> Vec<Self> {
        let Some((first, last)) = rows.first().zip(rows.last()) else { return Vec::new() };
        let row = random.pick(rows);
        let words = row.line.split(|it: char| !it.is_ascii_alphanumeric());
        let id = words.max_by_key(|word| word.len()).unwrap_or_default();
        let (name, value) = row.metadata.iter().next().map_or(("trace_id", id), |(name, value)| (&**name, &**value));
        let value = if value.bytes().all(|byte| byte.is_ascii_alphanumeric()) { value } else { id };
        let link = format!(
            r#"{{app=~".+"}} | label_format has=`{{{{ contains "{id}" __line__  }}}}` | has="true" or {name}="{value}""#
        );
        let (start, end) = (first.time, last.time + 1);
        let request = LogRequest { start, end, direction: Direction::Forward, limit: rows.len(), interval: 0 };
        let mut queries = vec![Self::Log(request, skald_logql::parse_log_selector(&link).unwrap())];
        let test = random.pick(&[r#"="error""#, r#"!="info""#, r#"=~"warn|""#]);
        let step = 600 * SECOND;
        let request = MetricRequest { start: WINDOW, end: end / step * step + step, step, lenient: false };
        for by in ["app", "detected_level"] {
            let text = format!(r#"sum by ({by}) (count_over_time({{app=~".+", detected_level{test}}} [10m]))"#);
            let Ok(Expr::Metric(expr)) = skald_logql::parse(&text) else { panic!("{text}") };
            queries.push(Self::Metric(request, expr));
        }
        queries
    }

    /// Returns queries with a matcher on the level, on other metadata and on a label of `rows`, if matchers test the metadata
    /// of that name. Each is in the form that a frontend sends, followed by the filter that it must equal.
    pub(super) fn on_metadata(rows: &[Row], random: &mut Random) -> Vec<[Self; 2]> {
        let Some((first, last)) = rows.first().zip(rows.last()) else { return Vec::new() };
        let row = random.pick(rows);
        let level = row.metadata.get_key_value(DETECTED_LEVEL).or(row.stream.get_key_value(DETECTED_LEVEL));
        let others = [&row.metadata, &row.stream]
            .map(|pairs| pairs.iter().nth(random.below(pairs.len().max(1) as u64) as usize));
        let (start, end, step) = (first.time, last.time + 1, 600 * SECOND);
        let lines = LogRequest { start, end, direction: Direction::Backward, limit: 50, interval: 0 };
        let steps = MetricRequest { start: WINDOW, end: end / step * step + step, step, lenient: false };
        let mut pairs = Vec::new();
        for (name, value) in others.into_iter().chain([level]).flatten() {
            let value = quote(value);
            let tests =
                [format!("={value}"), format!("!={value}"), "=~`.+`".into(), "=``".into(), "!~`[a-m].*`".into()];
            let matcher = format!("{name}{}", random.pick(&tests));
            let form = random.pick(&["$", "sum by (app) (count_over_time($ [10m]))", "sum(bytes_over_time($ [10m]))"]);
            let parse = |selector: String| skald_logql::parse_task(&form.replace('$', &selector));
            // Some names are keywords.
            let Ok(mut sent) = parse(format!("{{app=~`.+`, {matcher}}}")) else { continue };
            sent.test_metadata(&|tested| tested == name);
            pairs.push([sent, parse(format!("{{app=~`.+`}} | {matcher}")).unwrap()].map(|expr| match expr {
                Expr::Log(log) => Self::Log(lines, log),
                Expr::Metric(expr) => Self::Metric(steps, expr),
            }));
        }
        pairs
    }

    /// Returns the queries for the values of some metadata and of a label of `rows`, as a frontend sends them. Some have a user's
    /// selector, which tests a label or metadata.
    pub(super) fn of_variables(rows: &[Row], random: &mut Random) -> Vec<Self> {
        let Some((first, last)) = rows.first().zip(rows.last()) else { return Vec::new() };
        let row = random.pick(rows);
        let (metadata, labels) = (Vec::from_iter(&row.metadata), Vec::from_iter(&row.stream));
        let all = [&metadata[..], &labels[..]].concat();
        let mut queries = Vec::new();
        for names in [&metadata, &metadata, &all].into_iter().filter(|names| !names.is_empty()) {
            let ((name, _), (tested, value)) = (*random.pick(names), *random.pick(&all));
            let matcher = format!(", {tested}{}{}", random.pick(&["=", "!="]), quote(value));
            let matcher = if random.below(2) == 0 { &matcher } else { "" };
            let from = if random.below(3) == 0 { random.pick(rows).time } else { first.time };
            let length_ms = (last.time - from) / 1_000_000 + 1;
            let text = format!("sum by ({name}) (count_over_time({{app=~`.+`{matcher}}} [{length_ms}ms]))");
            // Some names are keywords.
            let Ok(mut expr) = skald_logql::parse_task(&text) else { continue };
            expr.test_metadata(&|name| name == tested && row.metadata.contains_key(name));
            let Expr::Metric(expr) = expr else { panic!("{text}") };
            queries
                .push(Self::Series(MetricRequest { start: last.time, end: last.time, step: 0, lenient: false }, expr));
        }
        queries
    }

    pub(super) fn pipelines(&self) -> Vec<LogExpr> {
        let mut all = Vec::new();
        match self {
            Self::Log(_, log) => all.push(log.clone()),
            Self::Metric(_, expr) | Self::Series(_, expr) => {
                expr.for_each_range(&mut |range| all.push(range.range.selector.clone()))
            }
        }
        all
    }

    pub(super) fn is_specified(&self, rows: &[Row]) -> bool {
        self.pipelines().iter().all(|log| rows.iter().all(|row| reference::is_specified(log, row)))
    }

    /// Returns the answer of the reference. See [`MetricRequest::lenient`].
    pub(super) fn reference(&self, rows: &[Row], lenient: bool) -> Answer {
        match self {
            Self::Log(request, log) => Answer::lines(match without_ranking(log) {
                (log, Some(ranking)) => reference::ranked(&log, &ranking, request, rows),
                (log, None) => reference::log(&log, request, rows),
            }),
            Self::Metric(request, expr) | Self::Series(request, expr) => {
                reference::metric(expr, &MetricRequest { lenient, ..*request }, rows)
                    .map_or_else(|errors| Answer::Failed(errors.join(", ")), |points| self.answer_of(points))
            }
        }
    }

    pub(super) async fn run(&self, world: &World, optimizations: Optimizations) -> Answer {
        let request = pb::ExecuteRequest {
            tenant: TENANT.into(),
            task: Some(pb::QueryTask { task: Some(self.task()) }),
            no_optimizations: optimizations.are_off(),
            ..Default::default()
        };
        match world.send(request).await.outcome.unwrap() {
            Outcome::Log(outcome) => Answer::lines(results::lines(&LogEntries::decode(&outcome.entries).unwrap())),
            Outcome::Metric(outcome) => self.answer_of(outcome.series.iter().flat_map(points).collect()),
            Outcome::Error(error) if error.status == 400 && !error.message.starts_with("parse") => {
                Answer::Failed(error.message)
            }
            other => panic!("{self}\n{other:?}"),
        }
    }

    fn answer_of(&self, mut points: Vec<Point>) -> Answer {
        if matches!(self, Self::Series(..)) {
            // The query has the time of a row, but results have milliseconds.
            points.iter_mut().for_each(|point| (point.time, point.value) = (point.time / 1_000_000 * 1_000_000, 1.0));
        }
        Answer::points(points)
    }

    pub(super) fn task(&self) -> Task {
        match *self {
            Self::Metric(MetricRequest { start, end, step, .. }, ref expr)
            | Self::Series(MetricRequest { start, end, step, .. }, ref expr) => Task::Metric(pb::MetricTask {
                query: expr.to_string(),
                start_ns: start,
                end_ns: end,
                step_ns: step,
                // In place of the tenant's limit on series, which the reference lacks.
                largest: u32::MAX,
                enough_series: if matches!(self, Self::Series(..)) { u32::MAX } else { 0 },
                ..Default::default()
            }),
            Self::Log(LogRequest { start, end, direction, limit, .. }, ref log) => {
                let (log, ranking) = without_ranking(log);
                let (query, backward) = (log.to_string(), direction == Direction::Backward);
                let limit = limit as u64;
                let task = pb::LogTask { query, from_ns: start, to_ns: end, limit, backward, ..Default::default() };
                let Some(Ranking { order, count, per }) = ranking else { return Task::Log(task) };
                let limit = if per.is_empty() { task.limit.min(count.into()) } else { task.limit };
                let descending = matches!(order, RankOrder::Top(_) | RankOrder::Last);
                let ranking = pb::Ranking { label: order.label().unwrap_or_default().into(), descending, count, per };
                Task::Pick(pb::PickTask {
                    log: Some(pb::LogTask { limit, ..task }),
                    pick: Some(Pick::Ranked(ranking)),
                    ..Default::default()
                })
            }
        }
    }
}

impl Display for Query {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Log(request, log) => write!(f, "{log}\n{request:?}"),
            Self::Metric(request, expr) | Self::Series(request, expr) => write!(f, "{expr}\n{request:?}"),
        }
    }
}

fn without_ranking(log: &LogExpr) -> (LogExpr, Option<Ranking>) {
    let mut log = log.clone();
    let ranking = log.take_result_stage().map(|stage| match stage {
        ResultStage::Ranked(ranking) => ranking,
        ResultStage::Context { .. } => panic!("only a frontend adds the context"),
    });
    (log, ranking)
}

fn points(series: &pb::MetricSeries) -> impl Iterator<Item = Point> {
    let labels = results::map(labels_from_bytes(&series.labels).unwrap().iter());
    let samples = series.timestamps_ms.iter().zip(&series.values);
    samples.map(move |(ms, &value)| Point { labels: labels.clone(), time: ms * 1_000_000, value })
}

impl Answer {
    fn lines(mut lines: Vec<Line>) -> Self {
        lines.sort_by_cached_key(|line| (line.time, format!("{line:?}")));
        Self::Lines(lines)
    }

    fn points(mut points: Vec<Point>) -> Self {
        results::sort(&mut points);
        Self::Points(points)
    }

    pub(super) fn has_results(&self) -> bool {
        matches!(self, Self::Lines(lines) if !lines.is_empty())
            || matches!(self, Self::Points(points) if !points.is_empty())
    }

    /// Describes the first difference from this answer, if there is one.
    pub(super) fn difference(&self, got: &Self) -> Option<String> {
        match (self, got) {
            (Self::Lines(expect), Self::Lines(got)) => first_difference(expect, got, Line::eq),
            (Self::Points(expect), Self::Points(got)) => first_difference(expect, got, results::same_point),
            (Self::Failed(_), Self::Failed(_)) => None,
            _ => Some(shown(self, got)),
        }
    }
}

fn first_difference<T: Debug>(expect: &[T], got: &[T], same: fn(&T, &T) -> bool) -> Option<String> {
    let at = expect.iter().zip(got).take_while(|(expect, got)| same(expect, got)).count();
    (at < expect.len().max(got.len())).then(|| shown(&(expect.len(), expect.get(at)), &(got.len(), got.get(at))))
}

fn shown(expect: &dyn Debug, got: &dyn Debug) -> String {
    let [expect, got] = [expect, got].map(|answer| format!("{answer:?}"));
    format!("expected {expect:.1500}\ngot      {got:.1500}")
}
