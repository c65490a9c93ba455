//! Writes a record as a line of JSON.

/// Returns an object of strings, in the order of `members`.
pub(super) fn object<'a>(members: impl Iterator<Item = (&'a [u8], &'a [u8])>) -> Vec<u8> {
    let mut line = vec![b'{'];
    for (name, value) in members {
        if line.len() > 1 {
            line.push(b',');
        }
        string(&mut line, name);
        line.push(b':');
        string(&mut line, value);
    }
    line.push(b'}');
    line
}

/// Escapes no more than JSON demands, so that a line filter finds `<` and `&`. Invalid bytes stay, as in any other
/// record, since they are counted later.
fn string(line: &mut Vec<u8>, text: &[u8]) {
    line.push(b'"');
    for chunk in text.utf8_chunks() {
        let opening_quote = line.len();
        serde_json::to_writer(&mut *line, chunk.valid()).expect("a string is written to memory");
        line.pop();
        line.remove(opening_quote);
        line.extend_from_slice(chunk.invalid());
    }
    line.push(b'"');
}
