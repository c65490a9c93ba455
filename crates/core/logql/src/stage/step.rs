//! Descriptions of the steps of a pipeline, for explaining a query.

/// A step of a pipeline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The stage as written in a query, or the condition of a hint.
    pub text: String,
    /// The way the step is executed.
    pub kind: StepKind,
}

/// The way a step is executed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepKind {
    /// Over the column of lines, before all other steps, regardless of its position in the query.
    Column,
    /// Over the column of lines, in streams that have none of the `absent` labels, not even as metadata. Derived from a
    /// later label filter, and skipped for a while when it drops few rows.
    Hint {
        /// Labels that must be absent.
        absent: Vec<String>,
    },
    /// Row by row.
    Row {
        /// The labels that a parser extracts, because no others are used. `None` means all labels.
        labels: Option<Vec<String>>,
    },
}
