//! Messages of structured lines. Such lines share most of their words, the keys, so similarity alone would merge them
//! all.

use std::{
    collections::{HashMap, HashSet},
    sync::LazyLock,
};

use memchr::memmem::Finder;

use crate::{
    Example,
    tokens::{Token, tokens},
};

/// The texts before a message in JSON and `logfmt`.
static KEYS: LazyLock<[Finder<'static>; 4]> =
    LazyLock::new(|| ["\"msg\":", "\"message\":", "msg=", "message="].map(Finder::new));
/// Maximum number of distinct messages per level. Above it they are treated as prose and merged by similarity.
const MESSAGES_MAX: usize = 64;

/// The [group](crate::Line::group) of each example: its level, and the words of its message.
pub(crate) fn groups(examples: &[Example]) -> Vec<String> {
    let messages: Vec<Vec<u8>> = examples.iter().map(|example| words(&example.text).unwrap_or_default()).collect();
    let mut of_level: HashMap<&str, HashSet<&[u8]>> = HashMap::new();
    for (example, message) in examples.iter().zip(&messages) {
        of_level.entry(&example.level).or_default().insert(message);
    }
    let group = |(Example { level, .. }, message): (&Example, &Vec<u8>)| match of_level[&**level].len() {
        ..=MESSAGES_MAX => format!("{level} {}", String::from_utf8_lossy(message)),
        _ => level.clone(),
    };
    examples.iter().zip(&messages).map(group).collect()
}

/// Returns the concatenated words of a line's message.
pub(crate) fn words(line: &[u8]) -> Option<Vec<u8>> {
    let start = KEYS.iter().find_map(|key| Some(key.find(line)? + key.needle().len()))?;
    let rest = line[start..].trim_ascii_start();
    let (rest, end) = rest.strip_prefix(b"\"").map_or((rest, b' '), |quoted| (quoted, b'"'));
    let message = rest.split(|&byte| byte == end).next()?;
    Some(tokens(message).into_iter().filter(Token::is_fixed_word).flat_map(|token| token.text).copied().collect())
}
