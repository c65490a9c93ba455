//! The environment of an alert's template: external labels, the evaluation time and results of queries.

use std::{cell::RefCell, collections::BTreeMap, rc::Rc};

use skald_model::Labels;

use crate::{gotime::Time, value::Value};

/// One element of an instant query's result.
#[derive(Clone, Debug, PartialEq)]
pub struct Sample {
    /// Labels of the series.
    pub labels: Labels,
    /// Value at the evaluation time.
    pub value: f64,
}

/// Results of the queries in templates, keyed by query text.
pub type QueryResults = BTreeMap<String, Result<Vec<Sample>, String>>;

/// A log line that contributed to a sample.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogLine {
    /// Nanoseconds since the epoch.
    pub timestamp: i64,
    /// The line after the query's stages.
    pub line: String,
    /// The message and the error of a long line of JSON, and otherwise the line.
    pub summary: String,
    /// Its stream labels, structured metadata and extracted labels.
    pub labels: Labels,
}

/// The latest lines of samples, newest first, keyed by the sample's labels.
pub type LineResults = BTreeMap<Labels, Vec<LogLine>>;

/// What a template needs before it can be rendered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Missing {
    /// The result of this query, in [`Environment::query_results`].
    Query(String),
    /// [`Environment::lines`].
    Lines,
}

/// Data available to a template besides the sample.
#[derive(Clone, Copy, Debug)]
pub struct Environment<'a> {
    /// `$externalLabels`
    pub external_labels: &'a BTreeMap<String, String>,
    /// Value of `$externalURL` and `externalURL`. Its path is `pathPrefix`.
    pub external_url: &'a str,
    /// Evaluation time in nanoseconds since the epoch.
    pub now: i64,
    /// Query results obtained so far.
    pub query_results: &'a QueryResults,
    /// The lines of the samples, once they are obtained. A sample without an entry has none.
    pub lines: Option<&'a LineResults>,
}

pub(crate) fn text_map<'r>(labels: &Labels) -> Value<'r> {
    Value::TextMap(Rc::new(labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()))
}

/// Gives functions access to the environment during one rendering.
pub(crate) struct Host<'a> {
    pub(crate) environment: &'a Environment<'a>,
    pub(crate) sample: &'a Sample,
    /// Why rendering stopped.
    pub(crate) unanswered: RefCell<Option<Missing>>,
}

impl Host<'_> {
    /// Returns the result of a query as a list of samples.
    pub(crate) fn query<'r>(&self, text: &str) -> Result<Value<'r>, String> {
        match self.environment.query_results.get(text) {
            Some(Ok(samples)) => Ok(Value::List(Rc::new(samples.iter().map(sample_value).collect()))),
            Some(Err(message)) => Err(message.clone()),
            None => {
                self.unanswered.replace(Some(Missing::Query(text.to_owned())));
                Err("the query has no answer yet".to_owned())
            }
        }
    }

    /// Returns the latest `count` lines of the sample.
    pub(crate) fn lines<'r>(&self, count: i64) -> Result<Value<'r>, String> {
        let count = usize::try_from(count).map_err(|_| "the number of lines is negative".to_owned())?;
        let Some(results) = self.environment.lines else {
            self.unanswered.replace(Some(Missing::Lines));
            return Err("the lines are not read yet".to_owned());
        };
        let lines = results.get(&self.sample.labels).into_iter().flatten();
        Ok(Value::List(Rc::new(lines.take(count).map(line_value).collect())))
    }
}

/// Returns a line as a map with the fields `Line`, `Summary`, `Labels` and `Timestamp`.
fn line_value<'r>(line: &LogLine) -> Value<'r> {
    let fields = [
        ("Line", Value::text(line.line.clone())),
        ("Summary", Value::text(line.summary.clone())),
        ("Labels", text_map(&line.labels)),
        ("Timestamp", Value::Time(Time::utc(line.timestamp))),
    ];
    Value::Map(Rc::new(fields.map(|(name, value)| (name.to_owned(), value)).into()))
}

/// Returns a sample as a map with the fields `Labels` and `Value`.
fn sample_value<'r>(sample: &Sample) -> Value<'r> {
    let fields = [("Labels", text_map(&sample.labels)), ("Value", Value::Float(sample.value))];
    Value::Map(Rc::new(fields.map(|(name, value)| (name.to_owned(), value)).into()))
}
