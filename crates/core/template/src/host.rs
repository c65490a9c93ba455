//! The environment of an alert's template: external labels, the evaluation time and results of queries.

use std::{cell::RefCell, collections::BTreeMap, rc::Rc};

use skald_model::Labels;

use crate::value::Value;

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
}

pub(crate) fn text_map<'r>(labels: &Labels) -> Value<'r> {
    Value::TextMap(Rc::new(labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()))
}

/// Gives functions access to the environment during one rendering.
pub(crate) struct Host<'a> {
    pub(crate) environment: &'a Environment<'a>,
    /// The query at which rendering stopped.
    pub(crate) unanswered: RefCell<Option<String>>,
}

impl Host<'_> {
    /// Returns the result of a query as a list of samples.
    pub(crate) fn query<'r>(&self, text: &str) -> Result<Value<'r>, String> {
        match self.environment.query_results.get(text) {
            Some(Ok(samples)) => Ok(Value::List(Rc::new(samples.iter().map(sample_value).collect()))),
            Some(Err(message)) => Err(message.clone()),
            None => {
                self.unanswered.replace(Some(text.to_owned()));
                Err("the query has no answer yet".to_owned())
            }
        }
    }
}

/// Returns a sample as a map with the fields `Labels` and `Value`.
fn sample_value<'r>(sample: &Sample) -> Value<'r> {
    let fields = [("Labels", text_map(&sample.labels)), ("Value", Value::Float(sample.value))];
    Value::Map(Rc::new(fields.map(|(name, value)| (name.to_owned(), value)).into()))
}
