//! The template interpreter. This file evaluates commands and their operands, `control` runs text, actions and control
//! structures, and `calls` calls functions and methods.
//!
//! Evaluation order follows Go's `text/template`, because error messages quote the node evaluated last. Steps, depth
//! and output are limited because templates are part of queries, which are untrusted input.

mod calls;
mod control;

use std::rc::Rc;

use skald_go_compat::literal::quote;
use skald_job::Reservation;

use crate::{
    ast::{Command, Invocation, Path, Pipe, Term, TermKind, Tree},
    host::Host,
    limit::{self, BYTES_PER_STEP, OUTPUT_BYTES_MAX, STEPS_MAX, VALUES_BYTES_MAX},
    methods,
    row::{LabelId, Row},
    value::Value,
};

/// Factor by which a function's buffers may exceed its arguments, as when it escapes each byte.
const EXPANSION_MAX: usize = 8;
/// Work is reported to the job in portions of this many operations, so that an ordinary row reports once.
const UNREPORTED_MAX: usize = 4 << 10;

/// The node evaluated last, for error messages.
#[derive(Clone, Copy)]
enum At<'r> {
    Start,
    Term(&'r Term),
    Pipe(&'r Pipe),
    Command(&'r Command),
    Invocation(&'r Invocation),
}

/// One run of a template.
pub(crate) struct Execution<'r, 'o> {
    tree: &'r Tree,
    /// Name of the file in error messages.
    file: &'static str,
    /// Name of the running template in error messages.
    name: &'r str,
    row: &'r dyn Row,
    /// Environment of an alert template; `None` in queries.
    host: Option<&'r Host<'r>>,
    out: &'o mut Vec<u8>,
    limit: usize,
    variables: Vec<(&'r str, Value<'r>)>,
    at: At<'r>,
    steps: usize,
    depth: usize,
    /// Size of all values so far.
    values_bytes: usize,
    /// Operations that the job does not know of yet.
    unreported: usize,
    reservation: Reservation,
}

impl<'r, 'o> Execution<'r, 'o> {
    pub(crate) fn new(tree: &'r Tree, file: &'static str, row: &'r dyn Row, out: &'o mut Vec<u8>) -> Self {
        let limit = out.len() + OUTPUT_BYTES_MAX;
        let variables = Vec::new();
        Self {
            tree,
            file,
            name: file,
            row,
            host: None,
            out,
            limit,
            variables,
            at: At::Start,
            steps: 0,
            depth: 0,
            values_bytes: 0,
            unreported: 0,
            reservation: Reservation::default(),
        }
    }

    /// Runs the template with the row's labels as the dot and appends the result to the output.
    ///
    /// # Errors
    /// Go's message for the failed execution.
    pub(crate) fn run(self) -> Result<(), String> {
        self.run_with(Value::Labels)
    }

    /// Like [`Execution::run`], for an alert. `dot` holds its data, and `host` provides query results.
    ///
    /// # Errors
    /// Go's message for the failed execution.
    pub(crate) fn run_alert(mut self, dot: Value<'r>, host: &'r Host<'r>) -> Result<(), String> {
        self.host = Some(host);
        self.run_with(dot)
    }

    fn run_with(mut self, dot: Value<'r>) -> Result<(), String> {
        self.hold(&dot)?;
        self.variables.push(("$", dot.clone()));
        let result = self.list(&self.tree.root, &dot);
        skald_job::spend(self.unreported);
        result.map(|_| ())
    }

    #[cold]
    fn fail<T>(&self, message: impl std::fmt::Display) -> Result<T, String> {
        let (at, context) = match self.at {
            At::Start => return Err(format!("template: {}: {message}", self.file)),
            At::Term(term) => (term.at, term.to_string()),
            At::Pipe(pipe) => (pipe.at, pipe.to_string()),
            At::Command(command) => (command.at, command.to_string()),
            At::Invocation(t) => {
                let pipe = t.pipe.as_ref().map_or_else(String::new, |pipe| format!(" {pipe}"));
                (t.at, format!("{{{{template {}{pipe}}}}}", quote(&t.name)))
            }
        };
        let before = &self.tree.text[..at];
        let line = 1 + before.matches('\n').count();
        let column = before.rfind('\n').map_or(at, |newline| at - newline - 1);
        let (file, name) = (self.file, quote(self.name));
        Err(format!("template: {file}:{line}:{column}: executing {name} at <{context}>: {message}"))
    }

    fn step(&mut self) -> Result<(), String> {
        self.charge(1)
    }

    /// Charges steps in proportion to the length of `value`.
    fn charge_value(&mut self, value: &Value<'r>) -> Result<(), String> {
        self.charge(value.len().unwrap_or(0) / BYTES_PER_STEP)
    }

    #[inline]
    fn charge(&mut self, steps: usize) -> Result<(), String> {
        self.unreported += steps * BYTES_PER_STEP;
        self.steps += steps;
        if self.steps > STEPS_MAX {
            return self.fail(limit::TOO_MANY_STEPS);
        }
        if self.out.len() > self.limit {
            return self.fail(limit::OUTPUT_TOO_LONG);
        }
        Ok(())
    }

    /// Accounts for a value that has just been computed or copied, and reserves room to pass it to a function.
    #[inline]
    fn hold(&mut self, value: &Value<'r>) -> Result<(), String> {
        let len = value.len().unwrap_or(0);
        let bytes = value.new_bytes();
        self.values_bytes += bytes;
        self.unreported += size_of::<Value<'_>>() + bytes.max(len);
        if self.unreported > UNREPORTED_MAX { self.report(len) } else { Ok(()) }
    }

    /// Brings the job up to date. `len` is the length of the latest value.
    #[cold]
    fn report(&mut self, len: usize) -> Result<(), String> {
        if self.values_bytes > VALUES_BYTES_MAX {
            return self.fail(limit::VALUES_TOO_LARGE);
        }
        self.reservation.grow_to(self.values_bytes + self.out.len() + EXPANSION_MAX * len);
        skald_job::spend(std::mem::take(&mut self.unreported));
        Ok(())
    }

    fn assign(&mut self, name: &str, value: Value<'r>) -> Result<(), String> {
        match self.variables.iter_mut().rev().find(|(n, _)| *n == name) {
            Some(variable) => {
                variable.1 = value;
                Ok(())
            }
            None => self.fail(format!("undefined variable: {name}")),
        }
    }

    fn pipe(&mut self, pipe: &'r Pipe, dot: &Value<'r>) -> Result<Value<'r>, String> {
        self.at = At::Pipe(pipe);
        let mut value = None;
        for command in &pipe.commands {
            let result = self.command(command, dot, value)?;
            self.hold(&result)?;
            value = Some(unwrap_interface(result));
        }
        let value = value.unwrap_or(Value::Nil);
        for name in &pipe.variables {
            if pipe.assigns {
                self.assign(name, value.clone())?;
            } else {
                self.variables.push((name, value.clone()));
            }
        }
        Ok(value)
    }

    /// Evaluates a command. `last`, the result of the previous command in the pipeline, is its last argument.
    fn command(&mut self, command: &'r Command, dot: &Value<'r>, last: Option<Value<'r>>) -> Result<Value<'r>, String> {
        self.step()?;
        let first = &command.terms[0];
        let arguments = &command.terms[1..];
        match &first.kind {
            TermKind::Field(path) => {
                self.at = At::Term(first);
                self.fields(dot.clone(), path, dot, arguments, last)
            }
            TermKind::Chain(term, path) => {
                self.at = At::Term(first);
                self.chain(term, path, dot, arguments, last)
            }
            TermKind::Variable(name, path) => {
                self.at = At::Term(first);
                let value = self.variable(name)?;
                if path.names.is_empty() {
                    self.no_arguments(first, arguments, last.is_some())?;
                    return Ok(value);
                }
                self.fields(value, path, dot, arguments, last)
            }
            TermKind::Function(_, function) => {
                self.at = At::Term(first);
                self.call(*function, Some(command), arguments, dot, last)
            }
            TermKind::Pipe(pipe) => {
                self.no_arguments(first, arguments, last.is_some())?;
                self.pipe(pipe, dot)
            }
            kind => {
                self.at = At::Term(first);
                self.no_arguments(first, arguments, last.is_some())?;
                match kind {
                    TermKind::Dot => Ok(dot.clone()),
                    TermKind::Nil => self.fail("nil is not a command"),
                    _ => Ok(self.constant(first)),
                }
            }
        }
    }

    fn no_arguments(&self, first: &Term, arguments: &[Term], last: bool) -> Result<(), String> {
        if arguments.is_empty() && !last {
            return Ok(());
        }
        self.fail(format!("can't give argument to non-function {first}"))
    }

    fn variable(&mut self, name: &str) -> Result<Value<'r>, String> {
        match self.variables.iter().rev().find(|(n, _)| *n == name) {
            Some((_, value)) => {
                let value = value.clone();
                self.charge_value(&value)?;
                Ok(value)
            }
            None => self.fail(format!("undefined variable: {name}")),
        }
    }

    /// Evaluates a constant with its default type.
    fn constant(&self, term: &'r Term) -> Value<'r> {
        match &term.kind {
            TermKind::Bool(b) => Value::Bool(*b),
            TermKind::Text { value, .. } => Value::text(value.as_str()),
            TermKind::Number(number) => match (number.int, number.float) {
                (Some(int), _) if !number.prefers_float => Value::int(int),
                (_, Some(float)) => Value::Float(float),
                _ => Value::Nil,
            },
            _ => Value::Nil,
        }
    }

    fn chain(
        &mut self,
        term: &'r Term,
        path: &'r Path,
        dot: &Value<'r>,
        arguments: &'r [Term],
        last: Option<Value<'r>>,
    ) -> Result<Value<'r>, String> {
        if matches!(term.kind, TermKind::Nil) {
            return self.fail(format!("indirection through explicit nil in {term}{path}"));
        }
        let value = self.argument(term, None, dot)?;
        self.fields(value, path, dot, arguments, last)
    }

    /// Resolves a chain of field names. Only the last may be a method with arguments.
    fn fields(
        &mut self,
        mut value: Value<'r>,
        path: &'r Path,
        dot: &Value<'r>,
        arguments: &'r [Term],
        last: Option<Value<'r>>,
    ) -> Result<Value<'r>, String> {
        let count = path.names.len();
        let mut last = last;
        for (i, name) in path.names.iter().enumerate() {
            let label = if i == 0 { path.label } else { None };
            let is_last = i + 1 == count;
            let (arguments, piped) = if is_last { (arguments, last.take()) } else { (&[] as &[Term], None) };
            value = self.field(value, name, label, dot, arguments, piped)?;
        }
        Ok(value)
    }

    fn field(
        &mut self,
        value: Value<'r>,
        name: &str,
        label: Option<LabelId>,
        dot: &Value<'r>,
        arguments: &'r [Term],
        last: Option<Value<'r>>,
    ) -> Result<Value<'r>, String> {
        let has_arguments = !arguments.is_empty() || last.is_some();
        let no_method = || format!("{name} is not a method but has arguments");
        match &value {
            Value::Nil => Ok(Value::Nil),
            Value::Null => self.fail(format!("nil pointer evaluating interface {{}}.{name}")),
            Value::Labels if has_arguments => self.fail(no_method()),
            Value::Labels => Ok(Value::Text(match label {
                Some(label) => self.row.label(label),
                None => self.row.label_named(name).into(),
            })),
            Value::TextMap(_) | Value::Map(_) if has_arguments => self.fail(no_method()),
            Value::TextMap(map) => Ok(Value::text(map.get(name).cloned().unwrap_or_default())),
            Value::Map(map) => Ok(map.get(name).cloned().unwrap_or(Value::Null)),
            value => match methods::find(value, name) {
                Some(params) => {
                    let values = self.method_arguments(name, params, dot, arguments, last)?;
                    match methods::call(value, name, &values) {
                        Ok(result) => Ok(result),
                        Err(message) => self.fail(format!("error calling {name}: {message}")),
                    }
                }
                None => self.fail(format!("can't evaluate field {name} in type {}", value.type_name())),
            },
        }
    }

    /// Converts the row's labels to a map for use as a value. Other values are unchanged.
    fn materialize(&self, value: Value<'r>) -> Value<'r> {
        match value {
            Value::Labels => Value::TextMap(Rc::new(self.row.all_labels())),
            value => value,
        }
    }
}

/// Unwraps an interface value: an empty interface becomes no value.
fn unwrap_interface(value: Value<'_>) -> Value<'_> {
    if matches!(value, Value::Null) { Value::Nil } else { value }
}
