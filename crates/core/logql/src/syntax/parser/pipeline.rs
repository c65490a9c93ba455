//! A pipeline while it is parsed.

use super::{ParseError, Parsed};
use crate::syntax::ast::{Grouping, ResultStage, Stage};

/// The stages of a pipeline, with those apart whose place does not matter.
#[derive(Default)]
pub(super) struct Stages {
    pub(super) list: Vec<Stage>,
    pub(super) result: Option<ResultStage>,
    pub(super) distinct: Option<Distinct>,
}

/// The value of `__distinct__`.
pub(super) struct Distinct {
    pub(super) label: String,
    /// It stands here because Grafana's query builder drops a grouping after `count_over_time`.
    pub(super) grouping: Option<Grouping>,
}

impl Stages {
    pub(super) fn set_result(&mut self, stage: ResultStage) -> Parsed<()> {
        if self.result.replace(stage).is_some() {
            let text = "a query can have only one of the stages top, bottom, first, last and context";
            return Err(ParseError::general(text));
        }
        Ok(())
    }
}
