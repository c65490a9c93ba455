//! Small parsers that the formats share. Each returns its result with the remaining bytes.

pub(super) use skald_timestamps::scan::{number, optional};

/// Limit on the length of a header field. It is the length of the longest host name.
pub(super) const FIELD_BYTES_MAX: usize = 255;

/// Takes the bytes that `accepts` allows. There must be at least one, and at most [`FIELD_BYTES_MAX`].
pub(super) fn take(input: &[u8], accepts: impl Fn(u8) -> bool) -> Option<(&str, &[u8])> {
    let len = input.iter().take(FIELD_BYTES_MAX + 1).take_while(|&&byte| accepts(byte)).count();
    let (token, rest) = input.split_at(len);
    (1..=FIELD_BYTES_MAX).contains(&len).then_some((str::from_utf8(token).ok()?, rest))
}

/// Takes a word and the space after it.
pub(super) fn word(input: &[u8]) -> Option<(&str, &[u8])> {
    let (word, rest) = take(input, |byte| byte > b' ')?;
    Some((word, end_of_word(rest)?))
}

/// Takes a space, or nothing at the end of the input.
pub(super) fn end_of_word(input: &[u8]) -> Option<&[u8]> {
    if input.is_empty() { Some(input) } else { input.strip_prefix(b" ") }
}

/// Takes a space if there is one.
pub(super) fn optional_space(input: &[u8]) -> &[u8] {
    input.strip_prefix(b" ").unwrap_or(input)
}

/// A program and its process id: `sshd[42]`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Tag<'a> {
    pub(super) name: &'a str,
    pub(super) proc_id: Option<&'a str>,
}

/// Takes a tag, without the colon after it.
pub(super) fn tag(input: &[u8]) -> Option<(Tag<'_>, &[u8])> {
    let is_usual = |byte: u8| byte.is_ascii_alphanumeric() || !byte.is_ascii() || b"-_./@+()".contains(&byte);
    let (name, rest) = name_before_process_id(input).or_else(|| take(input, is_usual))?;
    if !name.contains(char::is_alphabetic) {
        return None;
    }
    let Some(rest) = rest.strip_prefix(b"[") else { return Some((Tag { name, proc_id: None }, rest)) };
    let (proc_id, rest) = take(rest, |byte| byte > b' ' && byte != b']').map_or((None, rest), |(id, r)| (Some(id), r));
    Some((Tag { name, proc_id }, rest.strip_prefix(b"]")?))
}

/// Takes any word before `[42]: `, such as Docker's `nginx:1.27/web`.
pub(super) fn name_before_process_id(input: &[u8]) -> Option<(&str, &[u8])> {
    let (name, rest) = take(input, |byte| byte > b' ' && !b"[{\"=%".contains(&byte))?;
    let (_, after) = number::<u32>(rest.strip_prefix(b"[")?, 1..=9)?;
    (after.starts_with(b"]: ") && !name.ends_with(':')).then_some((name, rest))
}
