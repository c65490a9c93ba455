//! Sanitizes label and metadata names, so that LogQL can refer to them.

use std::{
    borrow::Cow,
    collections::{HashMap, HashSet},
};

use skald_model::is_label_name;

use super::Pair;

/// Up to this many names are compared pairwise. Longer lists use a hash set.
const PAIRWISE_MAX: usize = 128;

/// Sanitizes a stream label's name. Invalid characters become `_`, and a leading digit gets the prefix `key_`.
fn label_name(name: &str) -> Cow<'_, str> {
    if is_label_name(name) {
        return Cow::Borrowed(name);
    }
    Cow::Owned(identifier(name, |c| c.is_ascii_alphanumeric()))
}

/// Maps each ASCII byte to its replacement in a label name, and all other bytes to 0.
const LETTERS: [u8; 256] = {
    let mut letters = [0; 256];
    let mut byte = 0u8;
    while byte < 128 {
        letters[byte as usize] = if byte.is_ascii_alphanumeric() { byte } else { b'_' };
        byte += 1;
    }
    letters
};

/// Sanitizes a metadata name and hashes the result. Unlike [`label_name`], it keeps letters and digits of all scripts,
/// since LogQL identifiers may contain them. Runs for every pair of every entry.
fn metadata_name(name: &str) -> (Cow<'_, str>, u8) {
    let bytes = name.as_bytes();
    let starts = bytes.first().is_some_and(|b| !b.is_ascii_digit());
    let (hash, plain) = scan(bytes);
    if plain && starts {
        return (Cow::Borrowed(name), hash);
    }
    if starts && name.is_ascii() {
        let letters = bytes.iter().map(|&b| LETTERS[usize::from(b)]).collect();
        return (Cow::Owned(String::from_utf8(letters).expect("each letter is ASCII")), hash);
    }
    let letter = |c: char| c == '_' || c.is_alphanumeric();
    let name = match name.chars().all(letter) && !name.starts_with(char::is_numeric) && !name.is_empty() {
        true => Cow::Borrowed(name),
        false => Cow::Owned(identifier(name, letter)),
    };
    let (hash, _) = scan(name.as_bytes());
    (name, hash)
}

/// The name under which metadata called `name` is stored, unless it collides with another name in its entry.
pub fn stored_name(name: &str) -> Cow<'_, str> {
    metadata_name(name).0
}

/// Returns the hash of the sanitized name, and whether sanitizing leaves `bytes` unchanged.
fn scan(bytes: &[u8]) -> (u8, bool) {
    let (mut hash, mut plain) = (0u32, true);
    for &byte in bytes {
        let letter = LETTERS[usize::from(byte)];
        plain &= letter == byte;
        hash = hash.rotate_left(5) ^ u32::from(letter);
    }
    ((hash.wrapping_mul(0x9e37_79b1) >> 24) as u8, plain)
}

fn identifier(name: &str, keeps: impl Fn(char) -> bool) -> String {
    let mut out: String = name.chars().map(|c| if keeps(c) { c } else { '_' }).collect();
    match out.chars().next() {
        None => out.push('_'),
        Some(first) if first.is_numeric() => out.insert_str(0, "key_"),
        Some(_) => {}
    }
    out
}

/// Fills `out` with an entry's metadata `pairs` under unique names.
///
/// If sanitized names collide, the pair that already had that spelling keeps it, and the others get `_2`, `_3` and so
/// on. They are numbered by original spelling, because agents write object members in any order. Equal pairs are
/// deduplicated.
pub(super) fn name_metadata<'s, 'a: 's>(
    pairs: impl Iterator<Item = &'s Pair<'a>> + Clone,
    out: &mut Vec<(Cow<'s, str>, &'s str)>,
) {
    out.clear();
    // A bit set of the hashes rules out most collisions without comparing names.
    let mut seen = [0u64; 4];
    let mut repeated = false;
    for (name, value) in pairs.clone() {
        let (name, hash) = metadata_name(name);
        let (word, bit) = (usize::from(hash / 64), 1 << (hash % 64));
        let maybe_seen = seen[word] & bit != 0;
        seen[word] |= bit;
        repeated |= maybe_seen && (out.len() > PAIRWISE_MAX || out.iter().any(|(known, _)| *known == name));
        out.push((name, value));
    }
    if repeated {
        let named = pairs.zip(&*out).map(|((original, _), (name, value))| (&**original, &**name, *value));
        let pairs = distinct(named).into_iter();
        *out = pairs.map(|(i, name)| (name.map_or_else(|| out[i].0.clone(), Cow::Owned), out[i].1)).collect();
    }
}

/// Gives a stream's labels unique names, by the same rules as [`name_metadata`].
pub(super) fn name_labels<'a>(labels: &[Pair<'a>]) -> Vec<Pair<'a>> {
    let names: Vec<_> = labels.iter().map(|(name, _)| label_name(name)).collect();
    let repeated = names.len() > PAIRWISE_MAX || names.iter().enumerate().any(|(i, name)| names[..i].contains(name));
    let kept = match repeated {
        true => distinct(labels.iter().zip(&names).map(|((original, value), name)| (&**original, &**name, &**value))),
        false => (0..names.len()).map(|i| (i, None)).collect(),
    };
    let name = |(i, renamed): (usize, Option<String>)| match (renamed, &names[i]) {
        (Some(name), _) => (Cow::Owned(name), labels[i].1.clone()),
        (None, Cow::Owned(name)) => (Cow::Owned(name.clone()), labels[i].1.clone()),
        (None, Cow::Borrowed(_)) => labels[i].clone(),
    };
    kept.into_iter().map(name).collect()
}

/// Resolves collisions among `(original name, sanitized name, value)`. Returns the indexes of the pairs to keep, each
/// with a new name if it needs one.
fn distinct<'a>(pairs: impl Iterator<Item = (&'a str, &'a str, &'a str)>) -> Vec<(usize, Option<String>)> {
    // A pair with an empty value counts as absent, so it does not occupy a name.
    let mut pairs: Vec<_> = pairs.enumerate().filter(|(_, (.., value))| !value.is_empty()).collect();
    pairs.sort_by_key(|&(_, (original, name, _))| (original != name, original));
    let mut names: HashSet<Cow<'a, str>> = pairs.iter().map(|&(_, (_, name, _))| name.into()).collect();
    let (mut known, mut counts, mut out) = (HashSet::new(), HashMap::new(), Vec::new());
    for (i, (_, name, value)) in pairs {
        if !known.insert((name, value)) {
            continue;
        }
        let number = counts.entry(name).or_insert(0);
        *number += 1;
        let mut renamed = None;
        while *number > 1 {
            let candidate = format!("{name}_{number}");
            if names.insert(candidate.clone().into()) {
                renamed = Some(candidate);
                break;
            }
            *number += 1;
        }
        out.push((i, renamed));
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names() {
        for (name, label, metadata) in [
            ("ok_1", "ok_1", "ok_1"),
            ("_Ok", "_Ok", "_Ok"),
            ("a.b-c", "a_b_c", "a_b_c"),
            ("1st", "key_1st", "key_1st"),
            ("größe", "gr__e", "größe"),
            ("名前.1", "___1", "名前_1"),
            ("٣x", "_x", "key_٣x"),
            ("a b\u{301}", "a_b_", "a_b_"),
            ("", "_", "_"),
        ] {
            assert_eq!((&*label_name(name), &*metadata_name(name).0), (label, metadata), "{name}");
        }
    }

    fn named(pairs: &[(&str, &str)]) -> String {
        let pairs: Vec<Pair<'_>> = pairs.iter().map(|&(n, v)| (n.into(), v.into())).collect();
        let mut out = Vec::new();
        name_metadata(pairs.iter(), &mut out);
        out.iter().map(|(n, v)| format!("{n}={v}")).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn no_value_is_hidden_by_another() {
        for (pairs, expect) in [
            (&[("b.c", "1"), ("a", "2")][..], "b_c=1 a=2"),
            (&[("b.c", "1"), ("b_c", "2")], "b_c=2 b_c_2=1"),
            (&[("b.c", "1"), ("b-c", "2"), ("b/c", "3")], "b_c=2 b_c_2=1 b_c_3=3"),
            (&[("b/c", "3"), ("b-c", "2"), ("b.c", "1")], "b_c=2 b_c_2=1 b_c_3=3"),
            (&[("b.c", "1"), ("b_c", "1"), ("b-c", "1")], "b_c=1"),
            (&[("b", "own"), ("b", "shared"), ("b_2", "x")], "b=own b_3=shared b_2=x"),
            (&[("b_c", ""), ("b.c", "1"), ("b.c", "2")], "b_c=1 b_c_2=2"),
            (&[("é", "1"), ("ü", "2")], "é=1 ü=2"),
            (&[("\u{301}", "1"), ("\u{302}", "2")], "_=1 __2=2"),
            (&[("1a", "1"), ("key_1a", "2"), ("\u{301}", "3"), ("_", "4")], "_=4 key_1a=2 key_1a_2=1 __2=3"),
        ] {
            assert_eq!(named(pairs), expect, "{pairs:?}");
        }
    }

    #[test]
    fn many_collisions_are_resolved_quickly() {
        let texts: Vec<_> = (0..20_000).map(|i| (format!("a{}b{}", ["", "."][i % 2], i / 4), i.to_string())).collect();
        let pairs: Vec<Pair<'_>> = texts.iter().map(|(n, v)| (n.into(), v.into())).collect();
        let mut out = Vec::new();
        name_metadata(pairs.iter(), &mut out);
        let names: HashSet<_> = out.iter().map(|(name, _)| name).collect();
        assert_eq!((out.len(), names.len()), (texts.len(), texts.len()));
    }
}
