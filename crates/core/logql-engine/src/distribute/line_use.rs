//! Finds the stages for which a query reads whole lines instead of columns.

use skald_logql::syntax::ast::{LogExpr, Stage};

use crate::fields::FieldPlan;

/// The way in which a query reads lines to select and group rows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LineUse {
    /// Not at all.
    None,
    /// These stages read columns, and whole lines only where columns are missing or do not decide them.
    Fields(String),
    /// This stage always needs whole lines.
    WholeForStage(String),
    /// The range aggregation always needs whole lines.
    WholeForAggregation,
    /// Optimisations are off, so all lines are read whole.
    WholeOnRequest,
}

impl LineUse {
    /// Judges the simplified stages of `log`. `has_fields` is false if the aggregation over them has no [`FieldPlan`].
    pub(super) fn of(log: &LogExpr, has_fields: bool) -> Self {
        let mut first_stages = LogExpr { matchers: Vec::new(), stages: Vec::new() };
        for stage in &log.stages {
            first_stages.stages.push(stage.clone());
            if FieldPlan::of_filters(&first_stages).is_none() {
                return Self::WholeForStage(stage.to_string());
            }
        }
        if !has_fields {
            return Self::WholeForAggregation;
        }
        let stages = log.stages.iter().take_while(|stage| !matches!(stage, Stage::LineFormat(_)));
        let readers = stages.filter(|stage| {
            !matches!(stage, Stage::LabelFilter(_) | Stage::LabelFormat(_) | Stage::Drop(_) | Stage::Keep(_))
        });
        let texts: Vec<String> = readers.map(Stage::to_string).collect();
        if texts.is_empty() { Self::None } else { Self::Fields(texts.join(" ")) }
    }
}
