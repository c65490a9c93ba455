//! Regular expression functions. Constant patterns are compiled with the template.

use regex::{NoExpand, Regex, Replacer};

use super::{Body, Definition, Param::Text, check_size};
use crate::value::Value;

pub(super) static TABLE: &[Definition] = &[
    Definition {
        name: "regexReplaceAll",
        params: &[Text, Text, Text],
        rest: None,
        body: Body::Regex(|regex, args| replace_all(regex, args[1].as_text(), args[2].as_text())),
    },
    Definition {
        name: "regexReplaceAllLiteral",
        params: &[Text, Text, Text],
        rest: None,
        body: Body::Regex(|regex, args| replace_all(regex, args[1].as_text(), NoExpand(args[2].as_text()))),
    },
    Definition {
        name: "count",
        params: &[Text, Text],
        rest: None,
        body: Body::Regex(|regex, args| Ok(Value::int(regex.find_iter(args[1].as_text()).count() as i64))),
    },
];

/// Replaces one match at a time, to detect an oversized result early.
pub(super) fn replace_all<'r>(
    regex: &Regex,
    source: &str,
    mut replacement: impl Replacer,
) -> Result<Value<'r>, String> {
    let mut out = String::with_capacity(source.len());
    let mut at = 0;
    for captures in regex.captures_iter(source) {
        let found = captures.get(0).expect("group 0 is the match");
        out.push_str(&source[at..found.start()]);
        replacement.replace_append(&captures, &mut out);
        at = found.end();
        check_size(out.len())?;
    }
    out.push_str(&source[at..]);
    Ok(Value::text(out))
}
