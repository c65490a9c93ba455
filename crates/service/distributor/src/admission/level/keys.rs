//! What the key of a field says about its value, and quick tests for lines that have no such key.

use skald_model::masks::find_map_byte;

/// Built-in level fields of .NET's JSON console and the systemd journal. Unlike the tenant's, they are case-sensitive.
const FIELDS: [&str; 2] = ["LogLevel", "PRIORITY"];

/// Length of the longest of [`NAMES`].
const NAME_BYTES_MAX: usize = "syslogseverity".len();

/// What a field may hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// The level, under one of the tenant's names.
    Level,
    /// The level, under another name that loggers have for it.
    OtherLevel,
    /// The level in some programs, and something else in most.
    Kind,
    Message,
    /// The message, but only at the top of a record.
    Text,
    Error,
}

/// Defines the list, and a `match` of the same names, because many keys of every line are looked up.
macro_rules! roles {
    ($($role:ident: $($name:literal)|+;)*) => {
        /// In lower case, and without `_`, `-` and `@`.
        const NAMES: &[&[u8]] = &[$($($name),+),*];

        fn of_name(name: &[u8]) -> Option<Role> {
            match name {
                $($($name)|+ => Some(Role::$role),)*
                _ => None,
            }
        }
    };
}

roles! {
    OtherLevel: b"level" | b"lvl" | b"lev" | b"lv" | b"l" | b"loglevel" | b"loglvl" | b"logginglevel" | b"loggerlevel"
        | b"levelname" | b"levellabel" | b"leveltext" | b"levelstr" | b"loglevelname" | b"eventlevel"
        | b"severity" | b"sev" | b"logseverity" | b"errorseverity" | b"syslogseverity"
        | b"severitylevel" | b"severityname" | b"severitylabel" | b"severitytext";
    Kind: b"type" | b"logtype" | b"eventtype" | b"category" | b"status" | b"result" | b"priority" | b"pri" | b"tags"
        | b"messagetype" | b"msgtype" | b"kind" | b"state" | b"outcome" | b"at";
    Message: b"msg" | b"message" | b"log" | b"shortmessage" | b"fullmessage" | b"logmessage" | b"textpayload";
    Text: b"m" | b"text" | b"body" | b"event" | b"line" | b"content" | b"description" | b"reason"
        | b"data" | b"raw" | b"payload" | b"output" | b"stderr" | b"exception" | b"stack" | b"stacktrace";
    Error: b"error" | b"err" | b"errormessage" | b"errormsg" | b"errmsg";
}

/// The last two bytes of some names, in any case. This alone rules out most keys of a line.
#[derive(Clone, Copy, Debug)]
struct Endings([u32; 32]);

impl Endings {
    const BUILT_IN: Self = {
        let (mut endings, mut name) = (Self([0; 32]), 0);
        while name < NAMES.len() {
            endings.add(NAMES[name]);
            name += 1;
        }
        endings
    };

    const fn add(&mut self, name: &[u8]) {
        match *name {
            [] => {}
            [last] => self.0[last as usize % 32] = u32::MAX,
            [.., before, last] => self.0[last as usize % 32] |= 1 << (before % 32),
        }
    }

    /// Returns false if `text` ends with none of the names.
    #[inline]
    fn may_end(&self, text: &[u8]) -> bool {
        match *text {
            [] => false,
            [last] => self.0[usize::from(last % 32)] == u32::MAX,
            [.., before, last] => self.0[usize::from(last % 32)] & (1 << (before % 32)) != 0,
        }
    }
}

/// The keys that matter for one tenant.
#[derive(Debug)]
pub(super) struct Keys<'n> {
    names: &'n [String],
    /// Bit `n` is set if some name of a level has `n` bytes (`n` < 64).
    lengths: u64,
    level_endings: Endings,
    /// The endings of the keys of all roles.
    endings: Endings,
}

impl<'n> Keys<'n> {
    /// `names` are those that may hold the level, in order of preference.
    pub(super) fn new(names: &'n [String]) -> Self {
        let mut keys = Self { names, lengths: 0, level_endings: Endings([0; 32]), endings: Endings::BUILT_IN };
        for name in names.iter().map(String::as_str).chain(FIELDS) {
            keys.lengths |= 1u64.checked_shl(name.len() as u32).unwrap_or(0);
            keys.level_endings.add(name.as_bytes());
            keys.endings.add(name.as_bytes());
        }
        keys
    }

    /// Returns the position of a label or metadata among the tenant's names.
    pub(super) fn rank(&self, name: &str) -> Option<usize> {
        self.has_length(name.len()).then(|| self.names.iter().position(|candidate| candidate == name))?
    }

    /// Returns the position of a field's key among the tenant's names, in any case. [`FIELDS`] follow those names.
    #[inline]
    pub(super) fn rank_of_key(&self, key: &[u8]) -> Option<usize> {
        (self.has_length(key.len()) && self.level_endings.may_end(key)).then_some(())?;
        let own = self.names.iter().position(|name| name.as_bytes().eq_ignore_ascii_case(key));
        own.or_else(|| FIELDS.iter().any(|name| name.as_bytes() == key).then_some(self.names.len()))
    }

    /// Returns the position of a name such as `log.level` that is the path to `key` within `parent`.
    pub(super) fn rank_of_path(&self, parent: &[u8], key: &[u8]) -> Option<usize> {
        let is_path = |name: &String| match name.as_bytes().split_at_checked(parent.len()) {
            Some((outer, [b'.', inner @ ..])) => outer.eq_ignore_ascii_case(parent) && inner.eq_ignore_ascii_case(key),
            _ => false,
        };
        self.has_length(parent.len() + 1 + key.len()).then(|| self.names.iter().position(is_path))?
    }

    #[inline]
    pub(super) fn is_level(&self, key: &[u8]) -> bool {
        self.rank_of_key(key).is_some()
    }

    fn has_length(&self, len: usize) -> bool {
        len >= 64 || self.lengths & (1 << len) != 0
    }

    #[inline]
    pub(super) fn role(&self, key: &[u8]) -> Option<Role> {
        self.endings.may_end(key).then(|| if self.is_level(key) { Some(Role::Level) } else { built_in_role(key) })?
    }

    /// Returns false if no quoted key before a colon has a role that `accepts`. This needs no walk of the structure.
    #[inline]
    pub(super) fn may_be_in_json(&self, json: &[u8], accepts: impl Fn(Role) -> bool) -> bool {
        let accepted_key = |colon: usize| {
            let key = json[..colon].trim_ascii_end().strip_suffix(b"\"").filter(|key| self.endings.may_end(key))?;
            let quote = key.iter().rposition(|&byte| byte == b'"')?;
            accepts(self.role(&key[quote + 1..])?).then_some(())
        };
        find_map_byte(json, b':', accepted_key).is_some()
    }

    /// Returns false if no word before a `=` has a role that `accepts`.
    #[inline]
    pub(super) fn may_be_in_pairs(&self, text: &[u8], accepts: impl Fn(Role) -> bool) -> bool {
        has_word_before_equals(text, &self.endings, |key| self.role(key).is_some_and(&accepts))
    }
}

#[inline]
fn has_word_before_equals(text: &[u8], endings: &Endings, accepts: impl Fn(&[u8]) -> bool) -> bool {
    let mut after_previous = 0;
    let accepted_key = |equals: usize| {
        // A key cannot contain `=`. Searching further back would be quadratic on a line full of them.
        let start = std::mem::replace(&mut after_previous, equals + 1);
        let before = Some(&text[start..equals]).filter(|before| endings.may_end(before))?;
        let key = match before.iter().rposition(|&byte| byte <= b' ') {
            Some(blank) => &before[blank + 1..],
            None if start == 0 => before,
            None => return None,
        };
        accepts(key).then_some(())
    };
    find_map_byte(text, b'=', accepted_key).is_some()
}

/// Returns the role of the last part of a key such as `app.level` or `Result(error`.
fn built_in_role(key: &[u8]) -> Option<Role> {
    let (mut name, mut start, mut outer) = ([0; NAME_BYTES_MAX], NAME_BYTES_MAX, None);
    for (at, &byte) in key.iter().enumerate().rev() {
        match byte {
            b'_' | b'-' | b'@' => {}
            b'.' | b'(' | b'[' | b'{' | b'|' | b',' | b';' => {
                outer = (byte == b'.').then(|| &key[..at]);
                break;
            }
            _ => {
                start = start.checked_sub(1)?;
                name[start] = byte.to_ascii_lowercase();
            }
        }
    }
    match (of_name(&name[start..])?, outer) {
        (_, Some(outer)) if is_error(outer) => Some(Role::Error),
        (Role::Kind | Role::Text, Some(_)) => None,
        (role, _) => Some(role),
    }
}

pub(super) fn is_error(key: &[u8]) -> bool {
    key.eq_ignore_ascii_case(b"error") || key.eq_ignore_ascii_case(b"err")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_name_passes_the_quick_tests() {
        let keys = Keys::new(&[]);
        for name in NAMES.iter().map(|name| String::from_utf8_lossy(name).to_uppercase()) {
            assert!(keys.role(name.as_bytes()).is_some(), "{name}");
            assert!(keys.may_be_in_json(format!(r#"{{"a":1,"{name}" :2}}"#).as_bytes(), |_| true), "{name}");
            assert!(keys.may_be_in_pairs(format!("a=1 {name}=2").as_bytes(), |_| true), "{name}");
        }
    }
}
