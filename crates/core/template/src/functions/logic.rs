//! `and`, `or`, `not`, `default`, `call`, and access to the row's line and timestamp.

use super::{Body, Definition, Param, plain, variadic};
use crate::value::Value;

pub(super) static TABLE: &[Definition] = &[
    Definition {
        name: "and",
        params: &[Param::Reflect],
        rest: Some(Param::Reflect),
        body: Body::ShortCircuit { until: false },
    },
    Definition {
        name: "or",
        params: &[Param::Reflect],
        rest: Some(Param::Reflect),
        body: Body::ShortCircuit { until: true },
    },
    plain("not", &[Param::Reflect], |args| Ok(Value::Bool(!args[0].truth()))),
    variadic("default", &[Param::Any], Param::Any, |args| {
        let given = args.get(1).filter(|given| !given.is_empty());
        Ok(given.unwrap_or(&args[0]).clone())
    }),
    Definition { name: "call", params: &[Param::Reflect], rest: Some(Param::Reflect), body: Body::Call },
    Definition { name: "__line__", params: &[], rest: None, body: Body::Line },
    Definition { name: "__timestamp__", params: &[], rest: None, body: Body::Timestamp },
];
