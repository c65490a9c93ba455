//! `print`, `printf`, `println`.

use super::{
    Definition,
    Param::{Any, Text},
    check_size, variadic,
};
use crate::{gofmt, value::Value};

pub(super) static TABLE: &[Definition] = &[
    variadic("print", &[], Any, |a| {
        let text = gofmt::sprint(a);
        check_size(text.len())?;
        Ok(Value::text(text))
    }),
    variadic("println", &[], Any, |a| {
        let text = gofmt::sprintln(a);
        check_size(text.len())?;
        Ok(Value::text(text))
    }),
    variadic("printf", &[Text], Any, |a| gofmt::sprintf(a[0].as_text(), &a[1..]).map(Value::text)),
];
