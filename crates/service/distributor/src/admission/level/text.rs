//! The level of a line that is not JSON. It may have `key=value` pairs, an object or the fields of an access log, in
//! which a level word is no part of the message.

use std::ops::{ControlFlow::Continue, Range};

use memchr::memchr3;
use skald_logql::stage::line_fields::{
    Layout, Member, VisitMember, first_object, json, name_of_key, pairs, without_colors,
};

use super::{
    Found, LevelDetector, Stated, headers,
    keys::Role,
    keyword,
    numbered::{Numbered, of_syslog},
    stated,
};

impl LevelDetector<'_> {
    pub(super) fn of_text(&self, line: &[u8], nesting: usize) -> Option<Found> {
        let word = keyword::locate(line);
        // Most lines have their level before any field, or have neither.
        let leading = word.filter(|word| is_before_fields(line, word.start));
        let has_key = match leading {
            Some(_) => self.keys.may_have_level_pair(line),
            None => self.keys.may_be_in_pairs(line, |role| !matches!(role, Role::Kind | Role::Text)),
        };
        let of_pair = if has_key { self.of_level_pair(line) } else { None };
        if let Some(level) = of_pair.or_else(|| of_priority(line)).or_else(|| headers::cisco(line)) {
            return Some(Found::stated(level));
        }
        if leading.is_some() || word.is_none() && !has_key && first_object(line).is_none() {
            return leading.map(|word| word.found);
        }
        self.of_text_with_fields(&without_colors(line), nesting)
    }

    /// Returns the word in the first pair that states the level.
    fn of_level_pair(&self, line: &[u8]) -> Option<&'static str> {
        let line = without_colors(line);
        let layout = Layout::of(&line);
        let text = &line[layout.free_text..];
        // A pair within a string of the object is part of its message.
        let end = layout.object.map_or(text.len(), |start| start - layout.free_text);
        let own = pairs(text).take_while(|(place, _)| place.start < end);
        match own.filter(|(_, pair)| self.keys.is_level(pair.key)).find_map(|(_, pair)| stated(pair.value.text))? {
            Stated::Word(level) => Some(level),
            Stated::Number => None,
        }
    }

    fn of_text_with_fields<'a>(&self, line: &'a [u8], nesting: usize) -> Option<Found> {
        let Layout { request, free_text, object } = Layout::of(line);
        let object = object.map_or(0..0, |start| {
            start..start + json::members(&line[start..], &mut |_| Continue(())).continue_value().unwrap_or(0)
        });
        let own_pairs = || {
            let placed = pairs(&line[free_text..]).map(|(at, pair)| (free_text + at.start..free_text + at.end, pair));
            placed.filter(|(place, _)| !object.contains(&place.start))
        };
        let mut text = line.to_vec();
        let of_request = request.iter().flat_map(|request| request.fields()).map(|(_, place)| place);
        for place in
            of_request.chain(own_pairs().map(|(place, pair)| value_of(line, place, &pair))).chain([object.clone()])
        {
            text[place].fill(b' ');
        }
        let word = keyword::locate(&text);
        // The first level word of a line is the logger's own, unless a field has it.
        if let Some(word) = word
            && !word.found.is_in_sentence
            && keyword::locate(line).is_none_or(|first| word.start <= first.start)
        {
            return Some(word.found);
        }
        let walk = |visit: &mut VisitMember<'a, '_>| {
            let is_field = |pair: &Member<'_>| name_of_key(pair.key).is_some();
            let flow = own_pairs().map(|(_, pair)| pair).filter(is_field).try_for_each(&mut *visit);
            if flow.is_continue() && !object.is_empty() {
                _ = json::members(&line[object.clone()], visit);
            }
        };
        let numbered = if object.is_empty() { Numbered::of_logfmt() } else { Numbered::of_json(&line[object.clone()]) };
        self.of_record(walk, numbered, word.map(|word| word.found), nesting)
    }
}

/// Returns the place of the value of a pair. A header may join it to a level, as in `[pid=7][ERROR]` and `ERROR:root:user=ann`.
fn value_of(line: &[u8], place: Range<usize>, pair: &Member<'_>) -> Range<usize> {
    let start = place.start + pair.key.len() + 1;
    let is_quoted = line[start] == b'"';
    let len = if is_quoted { None } else { memchr3(b']', b'|', b',', pair.value.text) };
    start..len.map_or(place.end, |len| start + len)
}

/// Returns true if no field begins before the end of the word at `start`.
fn is_before_fields(line: &[u8], start: usize) -> bool {
    let len = line[start..].iter().position(|byte| *byte <= b' ' && *byte != b'\x1b');
    memchr3(b'=', b'{', b'"', &line[..len.map_or(line.len(), |len| start + len)]).is_none()
}

/// Level of a syslog message. It starts with `<N>`, where `N` is eight times the facility plus the severity.
fn of_priority(line: &[u8]) -> Option<&'static str> {
    let number = line.trim_ascii_start().strip_prefix(b"<")?;
    let len = number.iter().take(4).take_while(|byte| byte.is_ascii_digit()).count();
    let priority: u8 = std::str::from_utf8(&number[..len]).ok()?.parse().ok()?;
    (number.get(len) == Some(&b'>') && priority < 192).then(|| of_syslog(priority % 8))?
}
