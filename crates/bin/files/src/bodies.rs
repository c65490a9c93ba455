//! Tells a line of JSON that is a record from one that a record of text quotes, such as the body of a response.

use std::ops::ControlFlow::Continue;

use skald_logql::stage::line_fields::{Member, json};
use skald_model::level;

/// The starts of the names for a level, and the whole short ones. Both are in lower case, and have only letters.
const LEVEL_STARTS: [&str; 4] = ["level", "loglevel", "severity", "logseverity"];
const SHORT_LEVEL_NAMES: [&str; 5] = ["l", "lv", "lvl", "lev", "sev"];

const MESSAGE_NAMES: [&str; 2] = ["msg", "message"];

/// Returns whether `line` begins as an object of JSON does. A logger may have cut off its end.
pub(crate) fn is_object(line: &str) -> bool {
    line.strip_prefix('{').is_some_and(|rest| rest.trim_start().starts_with('"'))
}

/// What an object has in common with the records of loggers. The server decides what its level is.
#[derive(Clone, Copy, Default)]
pub(crate) struct Signs {
    pub(crate) has_level: bool,
    pub(crate) has_message: bool,
    /// Any value names a level, as in `"status":"error"`, which both records and responses have.
    pub(crate) names_level: bool,
}

impl Signs {
    /// Reads `object` as far as it is whole.
    pub(crate) fn of(object: &str) -> Self {
        let mut signs = Self::default();
        _ = json::members(object.as_bytes(), &mut |member| {
            signs.add(&member);
            Continue(())
        });
        signs
    }

    fn add(&mut self, member: &Member<'_>) {
        let letters = |key: &[u8]| -> String {
            key.iter()
                .filter(|byte| byte.is_ascii_alphabetic())
                .map(|byte| char::from(byte.to_ascii_lowercase()))
                .collect()
        };
        let is_level =
            |name: &str| SHORT_LEVEL_NAMES.contains(&name) || LEVEL_STARTS.iter().any(|start| name.starts_with(start));
        let (name, names_level) = (letters(member.key), level::named(member.value.text).is_some());
        self.names_level |= names_level;
        self.has_level |= match member.depth {
            // MongoDB has `"s":"E"`.
            1 => is_level(&name) || name == "s" && matches!(member.value.text, [_] | [b'D', _]),
            // A nested `level` may be that of a customer.
            _ => names_level && !member.is_element && (is_level(&name) || is_level(&letters(member.parent))),
        };
        self.has_message |= member.depth == 1 && MESSAGE_NAMES.contains(&&*name);
    }
}
