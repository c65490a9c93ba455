//! Reads single members of the objects in a column.
//!
//! Whole objects of headers hardly ever repeat, and are long to parse. One of their members has few values.
//!
//! So each distinct object is cut down to the wanted members. For `host`, `{"accept":"*/*","host":"a"}` becomes
//! `{"host":"a"}`.

use hashbrown::HashMap;
use memchr::memchr_iter;
use skald_model::coverage::Mark;

use crate::{
    columns::{
        encoding::{LoadedColumn, Objects, Payload, Payloads},
        ending::each_member,
        page_head::MALFORMED,
    },
    error::Fault,
};

/// Loads `count` objects from the `parts` of their column, with only the members that `keys` may name.
pub(super) fn load_members(
    parts: &[Payload<'_>; 2],
    payloads: &mut Payloads,
    count: usize,
    keys: &[String],
) -> Result<LoadedColumn, Fault> {
    Mark::CutObjects.hit();
    let keys = WantedKeys::new(keys);
    let objects = Objects::open(parts, payloads)?.restore(count, |member| keys.may_name(member))?;
    // With one brace for each object, none has inner objects.
    if matches!(&objects, LoadedColumn::Texts { texts, .. } if memchr_iter(b'{', texts).count() == count) {
        return Ok(objects);
    }
    only_members(&objects, count, &keys).ok_or(MALFORMED)
}

/// Returns `count` objects that are stored as texts, with only the members that `keys` may name.
pub(super) fn only_keys(objects: &LoadedColumn, count: usize, keys: &[String]) -> Result<LoadedColumn, Fault> {
    Mark::CutObjects.hit();
    let keys = WantedKeys::new(keys);
    let cut = match objects {
        LoadedColumn::Coded { entries, len, codes } => {
            only_members(entries, *len, &keys).and_then(|entries| coded(entries, *len, codes))
        }
        objects => only_members(objects, count, &keys),
    };
    cut.ok_or(MALFORMED)
}

/// The letters and digits of the keys that a query reads.
///
/// A label keeps only the letters and digits of a key, and appends its inner keys. So `User-Agent` may give `User_Agent`, and
/// `filter` may give `filter_name`.
struct WantedKeys(Vec<Vec<u8>>);

impl WantedKeys {
    fn new(keys: &[String]) -> Self {
        Self(keys.iter().map(|key| key.bytes().filter(u8::is_ascii_alphanumeric).collect()).collect())
    }

    fn all(&self) -> impl Iterator<Item = &[u8]> {
        self.0.iter().map(Vec::as_slice)
    }

    /// Returns whether one of them begins with the letters and digits of the key at the start of `member`.
    #[inline]
    fn may_name(&self, member: &[u8]) -> bool {
        self.all().any(|wanted| after_key(wanted, member).is_some())
    }
}

/// Returns the rest of `wanted`, if it begins with the letters and digits of the key at the start of `member`.
#[inline]
fn after_key<'w>(wanted: &'w [u8], member: &[u8]) -> Option<&'w [u8]> {
    // The letters and digits of an escape are not a part of the key's name.
    let key = member.trim_ascii_start().iter().skip(1).take_while(|&&byte| byte != b'"' && byte != b'\\');
    let mut rest = wanted.iter();
    key.filter(|byte| byte.is_ascii_alphanumeric()).all(|byte| rest.next() == Some(byte)).then_some(rest.as_slice())
}

/// Returns the `count` texts of `objects` with only the members that `keys` may name, at any depth.
fn only_members(objects: &LoadedColumn, count: usize, keys: &WantedKeys) -> Option<LoadedColumn> {
    let mut cutter = Cutter { wanted: keys.all().collect(), text: Vec::new() };
    let mut ends = Vec::with_capacity(count);
    for position in 0..count {
        cutter.add_object(objects.bytes(position)?, 0);
        ends.push(cutter.text.len() as u32);
    }
    Some(LoadedColumn::Texts { ends, texts: cutter.text.into() })
}

/// Returns the column with these `codes` of `len` texts. Equal ones share a code, so that their rows share a group.
fn coded(entries: LoadedColumn, len: usize, codes: &[u16]) -> Option<LoadedColumn> {
    let mut known = HashMap::new();
    let first = |entry: usize| Some(*known.entry(entries.bytes(entry)?).or_insert(entry as u16));
    let firsts: Vec<u16> = (0..len).map(first).collect::<Option<_>>()?;
    let codes = codes.iter().map(|&code| firsts[usize::from(code)]).collect();
    drop(known);
    Some(LoadedColumn::Coded { entries: Box::new(entries), len, codes })
}

/// Writes objects without the members that a query ignores.
struct Cutter<'w> {
    /// The wanted keys, and then their rests for each object around the current member.
    wanted: Vec<&'w [u8]>,
    text: Vec<u8>,
}

impl Cutter<'_> {
    /// Appends the members of `object` that the wanted keys from position `first` on may name.
    fn add_object(&mut self, object: &[u8], first: usize) {
        let (start, end) = (self.text.len(), self.wanted.len());
        let is_divided = each_member(object, |member, key_len| {
            for at in first..end {
                self.wanted.extend(after_key(self.wanted[at], member));
            }
            if self.wanted.len() == end {
                return;
            }
            self.text.push(if self.text.len() == start { b'{' } else { b',' });
            let (key, value) = member.split_at(key_len);
            // A path that ends here selects all of its value.
            if value.starts_with(b"{") && self.wanted[end..].iter().all(|rest| !rest.is_empty()) {
                self.text.extend_from_slice(key);
                self.add_object(value.trim_ascii_end(), end);
            } else {
                self.text.extend_from_slice(member);
            }
            self.wanted.truncate(end);
        });
        match is_divided {
            Some(()) if self.text.len() == start => self.text.extend_from_slice(b"{}"),
            Some(()) => self.text.push(b'}'),
            None => {
                self.text.truncate(start);
                self.text.extend_from_slice(object);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use skald_model::LineColumn;

    use super::*;

    #[test]
    fn only_members_that_the_keys_may_name_remain() {
        let cases = [
            (r#"{"a":["x","}"],"X-b":1, "b": null}"#, r#"{"a":["x","}"], "b": null}"#),
            (r#"{"b":1,"c":2,"a":3,"b":4}"#, r#"{"b":1,"a":3,"b":4}"#),
            (r#"{"c":"\"a\":1","d":["a",":"],"e":"\"b","f":{"a":1}}"#, "{}"),
            (
                r#"{"ab":1,"$a":2,"User-Agent":3,"User":{"Agent":4},"":{}}"#,
                r#"{"$a":2,"User-Agent":3,"User":{"Agent":4},"":{}}"#,
            ),
            (r#"{"c":2,"결":3}"#, r#"{"결":3}"#),
            // Inner objects are cut too, unless a key ends at them. Arrays stay whole.
            (
                r#"{"User":{"id":1,"Agent":{"x":2},"Ag":{"ent":3,"e":4,"n":5}} }"#,
                r#"{"User":{"Agent":{"x":2},"Ag":{"ent":3,"e":4}}}"#,
            ),
            (
                r#"{"User":{"id":1},"User": { },"User":[{"id":1}],"a":{"c":1}}"#,
                r#"{"User":{},"User": { },"User":[{"id":1}],"a":{"c":1}}"#,
            ),
            // An object with an escape in a key stays whole.
            (r#"{"\uacb0":1,"c":2}"#, r#"{"\uacb0":1,"c":2}"#),
            ("{}", "{}"),
            ("{ }", "{ }"),
        ];
        let objects: LineColumn = cases.iter().map(|(object, _)| object).collect();
        let objects =
            LoadedColumn::Texts { ends: objects.ends().to_vec(), texts: Bytes::copy_from_slice(objects.buffer()) };
        let keys = WantedKeys::new(&["a", "b", "User_Agent"].map(str::to_owned));
        let cut = only_members(&objects, cases.len(), &keys).unwrap();
        for (at, (object, expect)) in cases.into_iter().enumerate() {
            assert_eq!(cut.bytes(at), Some(expect.as_bytes()), "{object}");
        }
    }

    #[test]
    fn entries_of_a_dictionary_that_have_become_equal_share_a_code() {
        let entries = LoadedColumn::Texts { ends: vec![2, 9, 11], texts: Bytes::from_static(br#"{}{"a":1}{}"#) };
        let column = coded(entries, 3, &[2, 1, 0, 2]).unwrap();
        assert_eq!([0, 1, 2, 3].map(|at| column.number(at, 0).unwrap()), [0, 1, 0, 0]);
        assert_eq!(column.text(1, &[]), Some(&br#"{"a":1}"#[..]));
    }
}
