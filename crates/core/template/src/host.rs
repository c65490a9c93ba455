//! The environment of an alert's template: external labels, the evaluation time and results of queries.

use std::{cell::RefCell, collections::BTreeMap, rc::Rc};

use skald_model::Labels;

use crate::value::Value;

/// One element of a query's answer at one instant.
#[derive(Clone, Debug, PartialEq)]
pub struct Sample {
    /// Its labels.
    pub labels: Labels,
    /// Its value.
    pub value: f64,
}

/// Answers to the queries that templates ask, by the text of the query.
pub type Answers = BTreeMap<String, Result<Vec<Sample>, String>>;

/// What templates see beside the sample.
#[derive(Clone, Copy, Debug)]
pub struct Surroundings<'a> {
    /// `$externalLabels`
    pub external_labels: &'a BTreeMap<String, String>,
    /// `$externalURL`, `externalURL`, and the path of `pathPrefix`.
    pub external_url: &'a str,
    /// The evaluation time, in ns since 1970.
    pub now: i64,
    /// What is known of the queries that templates ask.
    pub answers: &'a Answers,
}

pub(crate) fn text_map<'r>(labels: &Labels) -> Value<'r> {
    Value::TextMap(Rc::new(labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()))
}

/// Who answers what functions cannot know by themselves.
pub(crate) struct Host<'a> {
    pub(crate) around: &'a Surroundings<'a>,
    /// The query at which rendering stopped.
    pub(crate) unanswered: RefCell<Option<String>>,
}

impl Host<'_> {
    /// The answer to a query as a list of samples.
    pub(crate) fn query<'r>(&self, text: &str) -> Result<Value<'r>, String> {
        match self.around.answers.get(text) {
            Some(Ok(samples)) => {
                let sample = |s: &Sample| {
                    let fields = [("Labels", text_map(&s.labels)), ("Value", Value::Float(s.value))];
                    Value::Map(Rc::new(fields.map(|(name, value)| (name.to_owned(), value)).into()))
                };
                Ok(Value::List(Rc::new(samples.iter().map(sample).collect())))
            }
            Some(Err(message)) => Err(message.clone()),
            None => {
                self.unanswered.replace(Some(text.to_owned()));
                Err("the query has no answer yet".to_owned())
            }
        }
    }
}
