//! Function and method calls, and the conversion of arguments to parameter types.

use super::{At, Execution};
use skald_go_compat::{regexp::Regex, text::text};

use crate::{
    ast::{Command, Term, TermKind},
    functions::{Body, Function, Param},
    gotime,
    limit::{OUTPUT_BYTES_MAX, RESULT_TOO_LONG},
    value::{IntKind, Value},
};

/// Cost in steps of compiling a regular expression that is not a constant.
const REGEX_STEPS: usize = 5_000;

impl<'r> Execution<'r, '_> {
    /// Calls a function. Errors from the function itself quote the whole command.
    pub(super) fn call(
        &mut self,
        function: Function,
        command: Option<&'r Command>,
        arguments: &'r [Term],
        dot: &Value<'r>,
        last: Option<Value<'r>>,
    ) -> Result<Value<'r>, String> {
        let definition = function.definition();
        let (name, params) = (definition.name, definition.params);
        let got = arguments.len() + usize::from(last.is_some());
        match definition.rest {
            Some(_) if got < params.len() => {
                let want = params.len();
                return self
                    .fail(format!("wrong number of args for {name}: want at least {want} got {}", arguments.len()));
            }
            None if got != params.len() => {
                return self.fail(format!("wrong number of args for {name}: want {} got {got}", params.len()));
            }
            _ => {}
        }
        if let Body::ShortCircuit { until } = definition.body {
            return self.short_circuit(until, arguments, dot, last);
        }
        let mut values: smallvec::SmallVec<Value<'r>, 4> = smallvec::SmallVec::new();
        let param = |i: usize| params.get(i).copied().or(definition.rest).unwrap_or(Param::Any);
        for (i, term) in arguments.iter().enumerate() {
            let value = self.argument(term, Some(param(i)), dot)?;
            self.charge_value(&value)?;
            self.hold(&value)?;
            values.push(value);
        }
        if let Some(last) = last {
            let value = self.check_type(last, param(arguments.len()), true)?;
            self.charge_value(&value)?;
            self.hold(&value)?;
            values.push(value);
        }
        let result = match definition.body {
            Body::Plain(body) => body(&values),
            Body::Regex(body) => {
                let ready = match arguments.first().map(|term| &term.kind) {
                    Some(TermKind::Text { regex: Some(regex), .. }) => Some(&**regex),
                    _ => None,
                };
                match ready {
                    Some(Ok(regex)) => body(regex, &values),
                    Some(Err(message)) => Err(message.clone()),
                    None => {
                        self.charge(REGEX_STEPS)?;
                        Regex::with_groups(values[0].as_text()).and_then(|regex| body(&regex, &values))
                    }
                }
            }
            Body::Line => Ok(Value::Text(text(self.row.line()))),
            Body::Timestamp => Ok(Value::Time(gotime::Time::utc(self.row.timestamp()))),
            Body::Now => Ok(Value::Time(gotime::Time::utc(self.row.now()))),
            Body::WithNow(body) => body(&values, self.row.now()),
            Body::Host(body) => match self.host {
                Some(host) => body(&values, host),
                None => Err("only alerts can ask".to_owned()),
            },
            Body::Call => {
                let first = arguments.first().map_or_else(String::new, Term::to_string);
                match values.first() {
                    Some(value) if !value.is_nil() => {
                        Err(format!("non-function {first} of type {}", value.type_name()))
                    }
                    _ => Err("call of nil".to_owned()),
                }
            }
            Body::ShortCircuit { .. } => Ok(Value::Nil),
        };
        match result {
            Ok(value) => {
                if let Value::Text(text) = &value
                    && text.len() > OUTPUT_BYTES_MAX
                {
                    return self.fail(format!("error calling {name}: {RESULT_TOO_LONG}"));
                }
                Ok(value)
            }
            Err(message) => {
                if let Some(command) = command {
                    self.at = At::Command(command);
                }
                self.fail(format!("error calling {name}: {message}"))
            }
        }
    }

    /// Short-circuits `and` and `or`: returns the first argument whose truth is `until`, or else the last.
    fn short_circuit(
        &mut self,
        until: bool,
        arguments: &'r [Term],
        dot: &Value<'r>,
        last: Option<Value<'r>>,
    ) -> Result<Value<'r>, String> {
        let mut value = Value::Nil;
        for term in arguments {
            value = self.argument(term, Some(Param::Reflect), dot)?;
            self.hold(&value)?;
            if value.truth() == until {
                return Ok(value);
            }
        }
        Ok(last.unwrap_or(value))
    }

    pub(super) fn method_arguments(
        &mut self,
        name: &str,
        params: &[Param],
        dot: &Value<'r>,
        arguments: &'r [Term],
        last: Option<Value<'r>>,
    ) -> Result<Vec<Value<'r>>, String> {
        let got = arguments.len() + usize::from(last.is_some());
        if got != params.len() {
            return self.fail(format!("wrong number of args for {name}: want {} got {got}", params.len()));
        }
        let mut values = Vec::with_capacity(got);
        for (term, param) in arguments.iter().zip(params) {
            let value = self.argument(term, Some(*param), dot)?;
            self.hold(&value)?;
            values.push(value);
        }
        if let (Some(last), Some(param)) = (last, params.last()) {
            values.push(self.check_type(last, *param, true)?);
        }
        Ok(values)
    }

    /// Evaluates a term as an argument. A `param` of `None` accepts any type.
    pub(super) fn argument(
        &mut self,
        term: &'r Term,
        param: Option<Param>,
        dot: &Value<'r>,
    ) -> Result<Value<'r>, String> {
        self.at = At::Term(term);
        let (value, invalid) = match &term.kind {
            TermKind::Dot => (dot.clone(), true),
            TermKind::Nil => {
                return match param {
                    None | Some(Param::Any | Param::Reflect) => Ok(Value::Nil),
                    Some(param) => self.fail(format!("cannot assign nil to {}", param.type_name())),
                };
            }
            TermKind::Field(path) => (self.fields(dot.clone(), path, dot, &[], None)?, false),
            TermKind::Variable(name, path) => {
                let value = self.variable(name)?;
                (self.fields(value, path, dot, &[], None)?, path.names.is_empty())
            }
            TermKind::Pipe(pipe) => (self.pipe(pipe, dot)?, true),
            TermKind::Function(_, function) => (self.call(*function, None, &[], dot, None)?, true),
            TermKind::Chain(inner, path) => (self.chain(inner, path, dot, &[], None)?, false),
            TermKind::Bool(_) | TermKind::Number(_) | TermKind::Text { .. } => return self.typed_constant(term, param),
        };
        match param {
            Some(param) => self.check_type(value, param, invalid),
            None => Ok(self.materialize(value)),
        }
    }

    /// Converts a constant to the parameter's type, if possible.
    fn typed_constant(&self, term: &'r Term, param: Option<Param>) -> Result<Value<'r>, String> {
        match (param, &term.kind) {
            (Some(Param::Text), TermKind::Text { value, .. }) => Ok(Value::text(value.as_str())),
            (Some(Param::Text), _) => self.fail(format!("expected string; found {term}")),
            (Some(Param::Int | Param::Duration), TermKind::Number(number)) if number.int.is_some() => {
                Ok(Value::int(number.int.unwrap_or_default()))
            }
            (Some(Param::Int | Param::Duration), _) => self.fail(format!("expected integer; found {term}")),
            (Some(Param::Float), TermKind::Number(number)) if number.float.is_some() => {
                Ok(Value::Float(number.float.unwrap_or_default()))
            }
            (Some(Param::Float), _) => self.fail(format!("expected float; found {term}")),
            (Some(Param::Time), _) => self.fail(format!("can't handle {term} for arg of type time.Time")),
            (Some(Param::Any | Param::Reflect) | None, _) => Ok(self.constant(term)),
        }
    }

    /// Checks `value` against the parameter's type. If `invalid` is set, nil is reported as Go's invalid value rather
    /// than as an empty interface.
    fn check_type(&self, value: Value<'r>, param: Param, invalid: bool) -> Result<Value<'r>, String> {
        let fits = match (param, &value) {
            (Param::Any | Param::Reflect, _)
            | (Param::Text, Value::Text(_))
            | (Param::Float, Value::Float(_))
            | (Param::Time, Value::Time(_)) => true,
            (Param::Int, Value::Int(_, kind)) => *kind == IntKind::Int,
            (Param::Duration, Value::Int(_, kind)) => *kind == IntKind::Duration,
            _ => false,
        };
        if fits {
            return Ok(self.materialize(value));
        }
        let want = param.type_name();
        if value.is_nil() && invalid {
            return self.fail(format!("invalid value; expected {want}"));
        }
        self.fail(format!("wrong type for value; expected {want}; got {}", value.type_name()))
    }
}
