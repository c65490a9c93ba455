//! Log levels: their names, their other spellings and their order.

/// Length of the longest spelling of a level.
pub const SPELLING_BYTES_MAX: usize = "informational".len();

/// Defines the table, and a `match` of the same words, because every pushed line is looked up.
macro_rules! levels {
    ($($rank:literal: $name:literal $(| $other:literal)*;)*) => {
        /// The rank and the spellings of each level, from the least severe. The first spelling is the level's name.
        const LEVELS: &[(u8, &[&str])] = &[$(($rank, &[$name $(, $other)*])),*];

        fn of_lower_case(word: &str) -> Option<&'static str> {
            match word {
                $($name $(| $other)* => Some($name),)*
                _ => None,
            }
        }
    };
}

levels! {
    0: "trace" | "trc" | "trce" | "verbose" | "vrb" | "finer" | "finest";
    1: "debug" | "dbg" | "dbug" | "debu" | "fine";
    2: "info" | "inf" | "information" | "informational" | "notice" | "note";
    3: "warn" | "wrn" | "warning";
    4: "error" | "err" | "erro" | "eror" | "fail" | "severe";
    5: "critical" | "crit" | "alert" | "emerg" | "emergency" | "panic" | "dpanic";
    5: "fatal" | "ftl" | "fata";
}

/// Returns the name of the level that `word` spells, in any case.
#[inline]
pub fn named(word: &[u8]) -> Option<&'static str> {
    let mut lower = [0; SPELLING_BYTES_MAX];
    let lower = lower.get_mut(..word.len())?;
    lower.copy_from_slice(word);
    lower.make_ascii_lowercase();
    of_lower_case(str::from_utf8(lower).ok()?)
}

/// Returns the rank of the level that `word` spells. A higher one is more severe.
pub fn rank(word: &str) -> Option<u8> {
    let name = named(word.as_bytes())?;
    LEVELS.iter().find(|(_, spellings)| spellings[0] == name).map(|(rank, _)| *rank)
}

/// Returns all spellings of the levels whose rank passes `test`.
pub fn spellings(test: impl Fn(u8) -> bool) -> impl Iterator<Item = &'static str> {
    LEVELS.iter().filter(move |(rank, _)| test(*rank)).flat_map(|(_, spellings)| spellings.iter().copied())
}
