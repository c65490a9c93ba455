//! Formatting of one value with one verb.

use super::{float, number, spec::Spec};
use skald_go_compat::{duration, literal::quote};
use skald_model::calendar::MONTHS;

use crate::{
    gotime::{WEEKDAYS, format},
    limit::OUTPUT_BYTES_MAX,
    value::{IntKind, Value},
};

/// Appends `value` formatted with `verb`. A mismatched verb is reported in the output.
///
/// Appends nothing once `out` exceeds the output limit, because a width applies to each element of a collection.
pub(super) fn write(value: &Value<'_>, verb: char, spec: &Spec, out: &mut String) {
    if out.len() > OUTPUT_BYTES_MAX {
        return;
    }
    if let Some(precision) = spec.precision {
        skald_job::spend(precision);
    }
    if value.is_nil() {
        return if verb == 'T' || verb == 'v' { spec.pad("<nil>", out) } else { bad(value, verb, spec, out) };
    }
    if verb == 'T' {
        return text(value.type_name(), 's', spec, out, value);
    }
    if let Some(shown) = stringer_text(value)
        && matches!(verb, 'v' | 's' | 'x' | 'X' | 'q')
        && !spec.sharp_v
    {
        return text(&shown, verb, spec, out, value);
    }
    match value {
        Value::Bool(b) if matches!(verb, 't' | 'v') => spec.pad(if *b { "true" } else { "false" }, out),
        Value::Int(n, _) => match number::write(*n, verb, spec) {
            Some(number::Padded::Done(shown)) => out.push_str(&shown),
            Some(number::Padded::Open(shown)) => spec.pad(&shown, out),
            None => bad(value, verb, spec, out),
        },
        Value::Float(n) => {
            if !float::write(*n, verb, spec, out) {
                bad(value, verb, spec, out);
            }
        }
        Value::Text(shown) => text(shown, verb, spec, out, value),
        Value::List(list) => {
            let (open, separator, close) = if spec.sharp_v { ("{", ", ", "}") } else { ("[", " ", "]") };
            if spec.sharp_v {
                out.push_str(value.type_name());
            }
            out.push_str(open);
            for (i, element) in list.iter().enumerate() {
                if i > 0 {
                    out.push_str(separator);
                }
                inner(element, verb, spec, out);
            }
            out.push_str(close);
        }
        Value::Map(map) => {
            let pairs = map.iter().map(|(key, value)| (key.as_str(), value.clone()));
            write_map(value, pairs, verb, spec, out);
        }
        Value::TextMap(map) => {
            let pairs = map.iter().map(|(key, value)| (key.as_str(), Value::text(value.as_str())));
            write_map(value, pairs, verb, spec, out);
        }
        value => bad(value, verb, spec, out),
    }
}

/// Appends an element of a collection. Under `%#v`, a nil element is printed with its type.
fn inner(value: &Value<'_>, verb: char, spec: &Spec, out: &mut String) {
    if value.is_nil() && spec.sharp_v {
        out.push_str("interface {}(nil)");
    } else {
        write(value, verb, spec, out);
    }
}

fn write_map<'a>(
    map: &Value<'_>,
    pairs: impl Iterator<Item = (&'a str, Value<'a>)>,
    verb: char,
    spec: &Spec,
    out: &mut String,
) {
    out.push_str(if spec.sharp_v { map.type_name() } else { "map" });
    out.push(if spec.sharp_v { '{' } else { '[' });
    for (i, (key, value)) in pairs.enumerate() {
        if i > 0 {
            out.push_str(if spec.sharp_v { ", " } else { " " });
        }
        write(&Value::text(key), verb, spec, out);
        out.push(':');
        inner(&value, verb, spec, out);
    }
    out.push(if spec.sharp_v { '}' } else { ']' });
}

/// Returns the text of a value whose Go type has a `String` method.
fn stringer_text(value: &Value<'_>) -> Option<String> {
    match value {
        Value::Time(time) => Some(format::string(time)),
        Value::Int(n, IntKind::Month) => Some(name_at(&MONTHS, n - 1, "Month")),
        Value::Int(n, IntKind::Weekday) => Some(name_at(&WEEKDAYS, *n, "Weekday")),
        Value::Int(n, IntKind::Duration) => Some(duration::format_go(*n)),
        _ => None,
    }
}

/// Returns `names[index]`, or Go's text for an out-of-range value of the type `type_name`.
fn name_at(names: &[&str], index: i64, type_name: &str) -> String {
    let name = usize::try_from(index).ok().and_then(|index| names.get(index));
    name.map_or_else(|| format!("%!{type_name}({index})"), |name| (*name).to_owned())
}

fn text(shown: &str, verb: char, spec: &Spec, out: &mut String, value: &Value<'_>) {
    match verb {
        'v' if spec.sharp_v => spec.pad(&quote(spec.cut(shown)), out),
        'v' | 's' => spec.pad(spec.cut(shown), out),
        'q' => {
            let cut = spec.cut(shown);
            let plain = |c: char| (c == '\t' || !c.is_control()) && c != '`' && c != '\u{feff}';
            if spec.sharp && cut.chars().all(plain) {
                spec.pad(&format!("`{cut}`"), out);
            } else if spec.plus {
                spec.pad(&number::ascii(&quote(cut)), out);
            } else {
                spec.pad(&quote(cut), out);
            }
        }
        'x' | 'X' => spec.pad_blank(&hex(shown.as_bytes(), verb == 'X', spec), out),
        verb => bad(value, verb, spec, out),
    }
}

/// Formats each byte as two hex digits. The space flag separates the bytes, and `#` adds prefixes.
fn hex(bytes: &[u8], upper: bool, spec: &Spec) -> String {
    let bytes = &bytes[..spec.precision.map_or(bytes.len(), |n| n.min(bytes.len()))];
    let prefix = if upper { "0X" } else { "0x" };
    let mut out = String::with_capacity(bytes.len() * 2 + 2);
    for (i, b) in bytes.iter().enumerate() {
        if i > 0 && spec.space {
            out.push(' ');
        }
        if spec.sharp && (i == 0 || spec.space) {
            out.push_str(prefix);
        }
        out.push_str(&if upper { format!("{b:02X}") } else { format!("{b:02x}") });
    }
    out
}

/// `%!d(string=x)`
fn bad(value: &Value<'_>, verb: char, spec: &Spec, out: &mut String) {
    out.push_str("%!");
    out.push(verb);
    out.push('(');
    if value.is_nil() {
        out.push_str("<nil>");
    } else {
        out.push_str(value.type_name());
        out.push('=');
        write(value, 'v', spec, out);
    }
    out.push(')');
}
