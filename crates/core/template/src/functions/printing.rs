//! `print`, `printf`, `println`.

use super::{
    Definition,
    Param::{Any, Text},
    check_size, variadic,
};
use crate::{gofmt, value::Value};

pub(super) static TABLE: &[Definition] = &[
    variadic("print", &[], Any, |args| {
        let text = gofmt::sprint(args);
        check_size(text.len())?;
        Ok(Value::text(text))
    }),
    variadic("println", &[], Any, |args| {
        let text = gofmt::sprintln(args);
        check_size(text.len())?;
        Ok(Value::text(text))
    }),
    variadic("printf", &[Text], Any, |args| gofmt::sprintf(args[0].as_text(), &args[1..]).map(Value::text)),
];
