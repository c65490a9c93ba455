//! Writes a record as a line of JSON.

/// Returns an object of strings, in the order of `members`.
pub(super) fn object<'a>(members: impl Iterator<Item = (&'a str, &'a [u8])>) -> Vec<u8> {
    let mut line = vec![b'{'];
    for (name, value) in members {
        if line.len() > 1 {
            line.push(b',');
        }
        string(&mut line, name.as_bytes());
        line.push(b':');
        string(&mut line, value);
    }
    line.push(b'}');
    line
}

/// Escapes no more than JSON demands, so that a line filter finds `<` and `&`.
fn string(line: &mut Vec<u8>, text: &[u8]) {
    serde_json::to_writer(line, &String::from_utf8_lossy(text)).expect("a string is written to memory");
}
