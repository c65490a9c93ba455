//! Writes a record as a line of JSON.

use skald_http_formats::json;

/// Returns an object of strings, in the order of `members`.
pub(super) fn object<'a>(members: impl Iterator<Item = (&'a str, &'a [u8])>) -> Vec<u8> {
    let mut line = vec![b'{'];
    for (name, value) in members {
        if line.len() > 1 {
            line.push(b',');
        }
        json::string(&mut line, name.as_bytes());
        line.push(b':');
        json::string(&mut line, value);
    }
    line.push(b'}');
    line
}
