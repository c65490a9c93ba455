//! Reads selected fields from a line that is a JSON object.

use std::borrow::Cow;

use super::{
    Allowance, PushBodyError,
    reader::{Kind, Reader},
};

/// Returns the values at `paths` in the object `source`. Dots separate nested names, so `a.b` finds both
/// `{"a":{"b":1}}` and `{"a.b":1}`. Strings are unescaped, other values keep their spelling, and null is no value.
///
/// # Errors
/// If `source` is not a JSON object.
pub fn json_fields<'a>(source: &'a [u8], paths: &[String]) -> Result<Vec<Option<Cow<'a, str>>>, PushBodyError> {
    let (mut reader, mut values) = (Reader::new(source, Allowance::unlimited()), vec![None; paths.len()]);
    read_members(&mut reader, "", paths, &mut values)?;
    reader.end()?;
    Ok(values)
}

/// Reads the next object, whose path is `prefix`. Descends only along `paths`, which bounds the recursion.
fn read_members<'a>(
    reader: &mut Reader<'a>,
    prefix: &str,
    paths: &[String],
    values: &mut [Option<Cow<'a, str>>],
) -> Result<(), PushBodyError> {
    reader.members(|reader, name| {
        let kind = reader.kind()?;
        let mut inner = None;
        for (path, value) in paths.iter().zip(&mut *values) {
            // The first byte rules out most paths, which is cheaper than comparing them.
            if name.as_bytes().first().is_some_and(|first| path.as_bytes().get(prefix.len()) != Some(first)) {
                continue;
            }
            match path.strip_prefix(prefix).and_then(|rest| rest.strip_prefix(&*name)) {
                Some("") if !matches!(kind, Kind::Null) => *value = Some(reader.clone().any_text()?),
                Some(rest) if rest.starts_with('.') => inner = Some(&path[..=path.len() - rest.len()]),
                _ => {}
            }
        }
        match (inner, kind) {
            (Some(prefix), Kind::Object) => read_members(reader, prefix, paths, values),
            _ => reader.skip().map(drop),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_found_by_path() {
        for (source, expect) in [
            (r#"{"a":"x\ny","b":{"c":1.50}}"#, Some([Some("x\ny"), Some("1.50"), Some(r#"{"c":1.50}"#)])),
            (r#"{"b.c":true,"ab":1,"x":{"a":2}}"#, Some([None, Some("true"), None])),
            (r#"{"a":null,"b":"c"}"#, Some([None, None, Some("c")])),
            ("{}\n", Some([None; 3])),
            (r#"{"a":1} x"#, None),
            (r#"{"a":"#, None),
            ("[1]", None),
            ("text", None),
            ("", None),
        ] {
            let values = json_fields(source.as_bytes(), &["a", "b.c", "b"].map(str::to_owned)).ok();
            let values = values.as_ref().map(|values| values.iter().map(Option::as_deref).collect::<Vec<_>>());
            assert_eq!(values, expect.map(Vec::from), "{source}");
        }
    }
}
