//! Templates of `line_format` and `label_format`: the language of Go's `text/template` with the
//! functions Loki gives it.
//!
//! From text to answer: `lex` splits, `parse` makes the tree in `ast`, `exec` runs it over a row.
//! `value` is what flows through it; `functions` has one file per family; `gofmt` prints as Go's `fmt`
//! does, `gotime` reads and writes dates by Go's layouts, `methods` are those of times. Texts of errors
//! are Go's: what is wrong with a template fails the query, what goes wrong with a row marks the row.
//!
//! `alert` is the same language outside of queries, with Prometheus' functions.

pub(crate) mod alert;
mod ast;
mod cast;
mod constant;
mod exec;
mod functions;
mod gofmt;
mod gotime;
mod lex;
mod methods;
mod needed;
mod parse;
mod value;

use std::{borrow::Cow, collections::BTreeMap, sync::Arc};

use super::RowContext;
use crate::{
    row::{NameId, Names, RowLabels, StreamView},
    text::text,
};
use ast::{Node, Tree};
use exec::Execution;
use functions::Library;

pub(super) use cast::parse_float;

/// A parsed template; cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Template {
    tree: Arc<Tree>,
    /// What messages call it.
    file: &'static str,
    labels: Option<Arc<[NameId]>>,
    reads_line: bool,
}

impl Template {
    /// Parses a template that messages call `file`.
    ///
    /// # Errors
    /// What is wrong with it, as Go says it.
    pub(crate) fn parse(file: &'static str, text: &str, names: &mut Names) -> Result<Self, String> {
        let tree = parse::parse(file, text, Library::Queries, names)?;
        let used = needed::Used::of(&tree);
        let labels = (!used.all_labels).then(|| used.labels.into());
        Ok(Self { tree: Arc::new(tree), file, labels, reads_line: used.line })
    }

    /// The labels the template reads; `None` when it may read any.
    pub(crate) fn labels(&self) -> Option<&[NameId]> {
        self.labels.as_deref()
    }

    pub(super) fn reads_line(&self) -> bool {
        self.reads_line
    }

    /// Appends what the template makes of a row.
    ///
    /// # Errors
    /// What Go says about a failed execution; `out` may hold part of the text then.
    pub(super) fn render(&self, row: &RowContext<'_>, out: &mut Vec<u8>) -> Result<(), String> {
        let row = RowView {
            labels: row.labels,
            view: row.view,
            names: row.names,
            line: row.line.get(row.original),
            timestamp: row.timestamp,
            now: row.now,
        };
        // Text and labels alone need no machinery.
        let plain = |node: &Node| matches!(node, Node::Text(_) | Node::Label(_));
        if self.tree.root.iter().all(plain) {
            for node in &self.tree.root {
                match node {
                    Node::Text(text) => out.extend_from_slice(text),
                    Node::Label(name) => out.extend_from_slice(row.label_text(*name).as_bytes()),
                    _ => {}
                }
            }
            return Ok(());
        }
        Execution::new(&self.tree, self.file, row, out).run()
    }
}

/// What a template sees of a row.
#[derive(Clone, Copy)]
struct RowView<'r> {
    labels: &'r RowLabels,
    view: &'r StreamView<'r>,
    names: &'r Names,
    line: &'r [u8],
    timestamp: i64,
    now: i64,
}

impl<'r> RowView<'r> {
    /// A label's value, empty where there is none.
    fn label_text(&self, name: NameId) -> Cow<'r, str> {
        self.labels.get_text(self.view, name).unwrap_or_default()
    }

    /// A label by a name that is not known before.
    fn label_named(&self, name: &str) -> String {
        self.names.find(name).map_or_else(String::new, |name| self.label_text(name).into_owned())
    }

    /// Every label that is visible, errors among them.
    fn all_labels(&self) -> BTreeMap<String, String> {
        let name = |id: NameId| self.names.text(id).to_string();
        let stream = self.labels.stream_pairs(self.view).map(|(id, value)| (name(id), value.to_owned()));
        let metadata = self.labels.metadata_pairs(self.view).map(|(id, value)| (name(id), text(value).into_owned()));
        let parsed = self.labels.parsed_pairs().map(|(id, value)| (name(id), value.to_owned()));
        stream.chain(metadata).chain(parsed).collect()
    }
}
