//! The level of a line that is not JSON. It may have `key=value` pairs, an object or the fields of an access log, in
//! which a level word is no part of the message.

use std::ops::{ControlFlow::Continue, Range};

use memchr::{memchr, memchr3, memrchr};
use skald_logql::stage::line_fields::{
    Layout, Member, VisitMember, first_object, json, name_of_key, pairs, without_colors,
};

use super::{
    LevelDetector, headers,
    keys::Role,
    keyword::{self, Word},
    numbered::{Numbered, of_syslog},
    of_value,
    position::{self, Place},
    ranking::{Found, Source, best, best_of, more_severe},
};

impl LevelDetector<'_> {
    pub(super) fn of_text(&self, line: &[u8], nesting: usize) -> Option<Found<'static>> {
        let found = self.of_words_and_fields(without_body(line), nesting);
        let Some(priority) = of_priority(line) else { return found };
        match found {
            // A sender may give every line `<14>`, but the kernel writes `INFO: task blocked` as an error.
            Some(header) if header.source == Source::Header => {
                Some(Source::Header.with(more_severe(priority, header.level)))
            }
            _ => best(found, Some(Source::Default.with(priority))),
        }
    }

    fn of_words_and_fields(&self, line: &[u8], nesting: usize) -> Option<Found<'static>> {
        let word = keyword::locate(line);
        // Most lines have their level before any field, or have neither.
        let leading = word.filter(|word| is_before_fields(line, word.start));
        let code = headers::cisco(line);
        let place = leading.map(|word| position::of_level(line, Some(word)));
        match (place, code) {
            (Some(Place::Level(level)), _) if word.zip(code).is_none_or(|(word, (start, _))| word.start < start) => {
                return Some(Source::Header.with(level));
            }
            (_, Some((start, level))) if is_before_fields(line, start) => return Some(Source::Header.with(level)),
            _ => {}
        }
        let has_key = self.keys.may_be_in_pairs(line, |role| !matches!(role, Role::Kind | Role::Text));
        let place = place.or_else(|| (has_key && !starts_with_pair(line)).then(|| position::of_level(line, word)));
        if place == Some(Place::UnknownWord) {
            return None;
        }
        let inner_word = if leading.is_none() { word } else { None };
        let found = if has_key && let Some(pair) = self.of_level_pair(line, inner_word) {
            Some(pair)
        } else if has_key || inner_word.is_some() || first_object(line).is_some() {
            self.of_text_with_fields(&without_colors(line), nesting)
        } else if place == Some(Place::Missing) {
            leading.map(Word::guess)
        } else {
            None
        };
        best_of(found, Source::Message, || code.map(|(_, level)| Source::Message.with(level)))
    }

    /// Returns the level in the pair with the most preferred name, unless `word` precedes that pair and may be the header's.
    fn of_level_pair(&self, line: &[u8], word: Option<Word>) -> Option<Found<'static>> {
        let plain = without_colors(line);
        let layout = Layout::of(&plain);
        let text = &plain[layout.free_text..];
        // A pair within a string of the object is part of its message.
        let end = layout.object.map_or(text.len(), |start| start - layout.free_text);
        let mut found = None;
        for (place, pair) in pairs(text).take_while(|(place, _)| place.start < end) {
            let Some(rank) = self.keys.rank_of_key(pair.key) else { continue };
            let Some(level) = of_value(pair.value.text) else { continue };
            let latest_start = layout.free_text + place.start + line.len() - plain.len();
            if word.is_some_and(|word| found.is_none() && word.start < latest_start.min(position::BYTES_MAX)) {
                return None;
            }
            found = best(found, Some(Source::Field.with(level).in_order(rank)));
            if rank == 0 {
                break;
            }
        }
        found
    }

    fn of_text_with_fields<'a>(&self, line: &'a [u8], nesting: usize) -> Option<Found<'static>> {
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
        // A header's level is the first level word of its line, and no field has it.
        let is_first = |word: &Word| keyword::locate(line).is_none_or(|first| word.start <= first.start);
        if let Place::Level(level) = position::of_level(&text, word)
            && word.is_none_or(|word| is_first(&word))
        {
            return Some(Source::Header.with(level));
        }
        // In `config={"level":"debug"}`, the fields of the object are nested.
        let outer_depth = usize::from(line[..object.start].ends_with(b"="));
        let walk = |visit: &mut VisitMember<'a, '_>| {
            let is_field = |pair: &Member<'_>| name_of_key(pair.key).is_some();
            let flow = own_pairs().map(|(_, pair)| pair).filter(is_field).try_for_each(&mut *visit);
            if flow.is_continue() && !object.is_empty() {
                let mut visit = |member: Member<'a>| visit(Member { depth: outer_depth + member.depth, ..member });
                _ = json::members(&line[object.clone()], &mut visit);
            }
        };
        let numbered = if object.is_empty() { Numbered::of_logfmt() } else { Numbered::of_json(&line[object.clone()]) };
        let found = self.of_record(walk, numbered, word.map(Word::guess), nesting);
        match position::of_level(line, word) {
            Place::UnknownWord => None,
            Place::UnknownWordWithFields => found.filter(|found| found.source < Source::Word),
            Place::Level(_) | Place::Missing => found,
        }
    }
}

/// Returns the place of the value of a pair. A header may join it to a level, as in `[pid=7][ERROR]` and `ERROR:root:user=ann`.
fn value_of(line: &[u8], place: Range<usize>, pair: &Member<'_>) -> Range<usize> {
    let start = place.start + pair.key.len() + 1;
    let is_quoted = line[start] == b'"';
    let len = if is_quoted { None } else { memchr3(b']', b'|', b',', pair.value.text) };
    start..len.map_or(place.end, |len| start + len)
}

/// Returns `entry` up to a later line with an object. Such a body, as of a response, describes something else.
fn without_body(entry: &[u8]) -> &[u8] {
    let Some(first_end) = memchr(b'\n', entry) else { return entry };
    let Some(object) = first_object(&entry[first_end..]) else { return entry };
    &entry[..memrchr(b'\n', &entry[..first_end + object]).unwrap_or(first_end)]
}

fn starts_with_pair(line: &[u8]) -> bool {
    line.iter().take_while(|byte| **byte != b' ').any(|byte| *byte == b'=')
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
