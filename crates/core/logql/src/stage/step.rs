//! Descriptions of the steps of a pipeline, for explaining a query.

/// A step of a pipeline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The stage in the query's words; of a hint what it requires of lines.
    pub text: String,
    /// How it is run.
    pub kind: StepKind,
}

/// How a step is run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepKind {
    /// Over the column of all lines, before anything else and wherever the query has it.
    Column,
    /// Likewise, in streams that have these labels neither themselves nor in their metadata. Derived from a
    /// label filter further on, and left out for a while where it drops little.
    Hint {
        /// The labels.
        absent: Vec<String>,
    },
    /// Row by row.
    Row {
        /// Of a parser the labels that it extracts, since nobody uses others; `None`: all there are.
        labels: Option<Vec<String>>,
    },
}
