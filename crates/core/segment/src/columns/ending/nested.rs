//! The ends of values that are JSON within JSON.

use skald_model::{
    json::{self, whitespace_end},
    swar::{self, equal},
};

/// Maximum nesting within one value.
const TREE_DEPTH_MAX: u32 = 32;

/// Returns the offset of the `\"` that ends a string of JSON within a JSON string.
///
/// Only escapes that cannot change the structure of the inner JSON are accepted.
pub(super) fn string_end(line: &[u8], start: usize) -> Option<usize> {
    let mut at = start;
    loop {
        at = swar::find(line, at, |word| equal(word, b'"') | equal(word, b'\\'));
        at += match line.get(at..)? {
            [b'\\', b'"', ..] => return Some(at),
            [b'\\', b'\\', b'\\', b'\\' | b'"', ..] => 4,
            [b'\\', b'\\', b'a'..=b'z' | b'/', ..] => 3,
            // Go writes `<`, `>` and `&` like this.
            [b'\\', b'u', b'0', b'0', b'3', b'c' | b'e', ..] | [b'\\', b'u', b'0', b'0', b'2', b'6', ..] => 6,
            _ => return None,
        };
    }
}

/// Returns the end of an object of scalars and arrays of scalars. Its keys have no escapes, so no parser fails in it.
pub(super) fn object_end(line: &[u8], start: usize) -> Option<usize> {
    list_end(line, start, *b"{}", member_end)
}

/// Returns the end of an object or array of any depth that begins with `open`. Its keys have no escapes.
pub(super) fn tree_end(line: &[u8], start: usize, open: u8) -> Option<usize> {
    after(line, start, open)?;
    value_end(line, start, TREE_DEPTH_MAX)
}

fn value_end(line: &[u8], start: usize, depth_max: u32) -> Option<usize> {
    match line.get(start)? {
        b'{' => {
            let depth_max = depth_max.checked_sub(1)?;
            list_end(line, start, *b"{}", |line, key| value_end(line, value_start(line, key)?, depth_max))
        }
        b'[' => {
            let depth_max = depth_max.checked_sub(1)?;
            list_end(line, start, *b"[]", |line, item| value_end(line, item, depth_max))
        }
        _ => scalar_end(line, start),
    }
}

/// Returns the start of the value whose key, which must have no escapes, begins at `start`.
#[inline(always)]
fn value_start(line: &[u8], start: usize) -> Option<usize> {
    let key = json::string_end(line, after(line, start, b'"')?).filter(|key| !key.has_escapes)?;
    Some(whitespace_end(line, after(line, key.quote + 1, b':')?))
}

/// Returns the end of a list of items between `brackets`.
fn list_end(
    line: &[u8],
    start: usize,
    brackets: [u8; 2],
    item_end: impl Fn(&[u8], usize) -> Option<usize>,
) -> Option<usize> {
    let [open, close] = brackets;
    let mut at = whitespace_end(line, after(line, start, open)?);
    if let Some(end) = after(line, at, close) {
        return Some(end);
    }
    loop {
        at = whitespace_end(line, item_end(line, at)?);
        let Some(next) = after(line, at, b',') else { return after(line, at, close) };
        at = whitespace_end(line, next);
    }
}

/// Calls `visit` with each member of `object`, and the length of its text before the value. A member is all that lies
/// between two of the object's braces and commas. Returns `None` for `{ }`, whose space belongs to no member.
#[inline]
pub(crate) fn each_member<'o>(object: &'o [u8], mut visit: impl FnMut(&'o [u8], usize)) -> Option<()> {
    if object == b"{}" {
        return Some(());
    }
    let mut start = after(object, 0, b'{')?;
    loop {
        let value = value_start(object, whitespace_end(object, start))?;
        let end = whitespace_end(object, value_end(object, value, TREE_DEPTH_MAX)?);
        visit(&object[start..end], value - start);
        let Some(next) = after(object, end, b',') else { return (object[end..] == *b"}").then_some(()) };
        start = next;
    }
}

/// Returns the end of the member whose key begins at `start`, in an object without inner ones.
fn member_end(line: &[u8], start: usize) -> Option<usize> {
    let value = value_start(line, start)?;
    list_end(line, value, *b"[]", scalar_end).or_else(|| scalar_end(line, value))
}

fn scalar_end(line: &[u8], start: usize) -> Option<usize> {
    match line.get(start..)? {
        [b'"', ..] => Some(json::string_end(line, start + 1)?.quote + 1),
        [b'n', b'u', b'l', b'l', ..] | [b't', b'r', b'u', b'e', ..] => Some(start + 4),
        [b'f', b'a', b'l', b's', b'e', ..] => Some(start + 5),
        _ => json::number_end(line, start),
    }
}

/// Returns the offset after `at`, if the line has `byte` there.
fn after(line: &[u8], at: usize, byte: u8) -> Option<usize> {
    (line.get(at) == Some(&byte)).then_some(at + 1)
}
