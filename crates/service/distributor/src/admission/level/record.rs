//! The level in the fields of a record: a line of JSON, the pairs and the object in a text, or a document.
//!
//! In order: a field with one of the tenant's names, a field with another name for a level, a level that the message
//! states, a field such as `status`, an `error` with a real text, and a level word in a sentence of the message.
//!
//! A nested field may describe something else, such as a configuration or the labels of a pod. So the message comes before
//! one with another name, and the line within `log` also before one at the greatest depth.

use std::{
    cell::Cell,
    ops::ControlFlow::{Break, Continue},
};

use memchr::memchr_iter;
use skald_logql::stage::line_fields::{Member, VisitMember, Written, json};
use skald_model::escapes;
use smallvec::SmallVec;

use super::{
    Found, LevelDetector, Stated, UNKNOWN,
    errors::{is_real_error, without_punctuation},
    headers,
    keys::{self, Role},
    keyword,
    numbered::{self, Numbered, is_number},
    of_word, stated,
};

/// Maximum depth of a level or a message (Loki's `log_level_from_json_max_depth`, which counts from 0).
const DEPTH_MAX: usize = 3;

/// Limit on the messages within messages that are read, such as a program's within Docker's within an agent's.
const NESTING_MAX: usize = 3;

/// Limit on the messages of one record that are read.
const MESSAGES_MAX: usize = 4;

/// The first field of each role that says something.
#[derive(Default)]
struct Record<'a> {
    stated: Option<Stated<'static>>,
    other_level: Option<&'static str>,
    /// One of the tenant's names at [`DEPTH_MAX`].
    deep_level: Option<&'static str>,
    kind: Option<&'static str>,
    has_error: bool,
    wraps_line: bool,
    /// They are read only if no field states the level.
    messages: SmallVec<Written<'a>, MESSAGES_MAX>,
}

impl LevelDetector<'_> {
    /// Returns the level of a record whose members `walk` visits. `own` is the level of its text outside them.
    pub(super) fn of_record<'a>(
        &self,
        walk: impl Fn(&mut VisitMember<'a, '_>),
        mut numbered: Numbered,
        own: Option<Found>,
        nesting: usize,
    ) -> Option<Found> {
        let mut record = Record::default();
        walk(&mut |member| {
            self.note(member, &mut record);
            if matches!(record.stated, Some(Stated::Word(_))) { Break(()) } else { Continue(()) }
        });
        let of_messages = || own.or_else(|| record.messages.iter().find_map(|text| self.of_field(*text, nesting)));
        match record.stated {
            Some(Stated::Word(level)) => return Some(Found::stated(level)),
            Some(Stated::Number) => {
                walk(&mut |member| {
                    if may_hold_level(&member) {
                        numbered.add(member.key, member.value.text, member.depth, self.keys.is_level(member.key));
                    }
                    Continue(())
                });
                if let Some(level) = numbered.level() {
                    let overruling = if numbered.has_default_priority() { of_messages() } else { None };
                    return overruling.or(Some(Found::stated(level)));
                }
            }
            None => {}
        }
        if let Some(level) = record.other_level.or(if record.wraps_line { None } else { record.deep_level }) {
            return Some(Found::stated(level));
        }
        match (of_messages(), record.deep_level.or(record.kind)) {
            (Some(found), _) if !found.is_in_sentence => Some(found),
            (_, Some(level)) => Some(Found::stated(level)),
            (found, None) if record.has_error => Some(Found::at_least_error(found)),
            (found, None) => found,
        }
    }

    #[inline]
    fn note<'a>(&self, member: Member<'a>, record: &mut Record<'a>) {
        let Member { key, parent, value, depth, is_element } = member;
        let role = match self.keys.role(key) {
            Some(Role::Level) => Role::Level,
            _ if keys::is_error(parent) => Role::Error,
            Some(role) => role,
            None if matches!(key, b"name" | b"label" | b"value") && self.keys.is_level(parent) => Role::OtherLevel,
            None => return,
        };
        let level = || of_word(value.text).filter(|level| *level != UNKNOWN);
        match role {
            Role::Error => record.has_error = record.has_error || is_real_error(value.text),
            Role::Kind if depth == 1 + usize::from(is_element) && record.kind.is_none() => {
                let word = without_punctuation(value.text);
                record.kind = word.iter().all(u8::is_ascii_alphabetic).then(|| keyword::find(word)).flatten();
            }
            _ if !may_hold_level(&member) => {}
            Role::Level if depth == DEPTH_MAX && !is_number(value.text) => {
                record.deep_level = record.deep_level.or_else(level);
            }
            Role::Level if record.stated.is_none() => record.stated = stated(value.text),
            Role::OtherLevel if depth > 1 && !self.keys.is_level(parent) => record.kind = record.kind.or_else(level),
            Role::OtherLevel => record.other_level = record.other_level.or_else(level),
            Role::Text if depth > 1 => {}
            Role::Message | Role::Text if record.messages.len() < MESSAGES_MAX => {
                record.wraps_line |= depth == 1 && key == json::WRAPPER_KEY.as_bytes();
                record.messages.push(value);
            }
            _ => {}
        }
    }

    /// Reads the text of a field as a line.
    fn of_field(&self, Written { mut text, has_escapes }: Written<'_>, nesting: usize) -> Option<Found> {
        if nesting == NESTING_MAX {
            return None;
        }
        let mut resolved = Vec::new();
        if has_escapes {
            resolved.reserve(text.len());
            escapes::resolve(text, &mut resolved);
            text = &resolved;
        }
        self.of_message(text, nesting + 1)
    }

    /// Returns the level of a line that begins with an object.
    pub(super) fn of_json(&self, line: &[u8], nesting: usize) -> Option<Found> {
        // pino's usual lines need no walk.
        if let Some((level, rest)) = numbered::of_pino_start(line)
            && self.keys.is_level(b"level")
            && !self.keys.may_be_in_json(rest, |role| matches!(role, Role::Level | Role::OtherLevel))
        {
            return Some(Found::stated(level));
        }
        // Serilog's compact format omits the level `info`.
        let own = line.starts_with(br#"{"@t":"#).then_some(Found::stated("info"));
        if line.trim_ascii_end().ends_with(b"}") && !self.keys.may_be_in_json(line, |_| true) {
            return own;
        }
        let read_bytes = Cell::new(line.len());
        let found = self.of_record(|visit| read_bytes.set(walk(line, visit)), Numbered::of_json(line), own, nesting);
        match found {
            Some(Found { level: "info", .. }) => headers::cloud_native_pg(line).map(Found::stated).or(found),
            Some(_) => found,
            // What follows the object, or a mistake in it, is text.
            None => keyword::locate(&line[read_bytes.get()..]).map(|word| word.found),
        }
    }

    /// Returns the level of a document. The names of its `fields` have their keys joined by dots.
    pub(super) fn of_document<'p>(
        &self,
        fields: impl Iterator<Item = (&'p str, &'p str)> + Clone,
        line: &[u8],
    ) -> Option<Found> {
        let own = self.of_message(line, 0);
        // Agents add nested fields, such as the labels of a pod, which know less than the program.
        if own.is_some_and(|found| !found.is_in_sentence) {
            return own;
        }
        let members = fields.map(|(name, value)| {
            let mut keys = name.as_bytes().rsplit(|byte| *byte == b'.');
            let depth = keys.clone().count();
            let (key, parent) = (keys.next().unwrap_or_default(), keys.next().unwrap_or_default());
            let value = Written { text: value.as_bytes(), has_escapes: false };
            Member { key, parent, value, depth, is_element: false }
        });
        self.of_record(|visit| _ = members.clone().try_for_each(visit), Numbered::of_document(), own, 0)
    }
}

fn may_hold_level(member: &Member<'_>) -> bool {
    member.depth <= DEPTH_MAX && !member.is_element
}

/// Visits the members of `line`. After a mistake, such as `NaN` or a quote without its backslash, it resumes at the next
/// key. Returns the length of the text before the first mistake.
fn walk<'a>(line: &'a [u8], visit: &mut VisitMember<'a, '_>) -> usize {
    let Continue(read_bytes) = json::members(line, visit) else { return 0 };
    let mut rest = &line[read_bytes..];
    while let Some(comma) = memchr_iter(b',', rest).find(|&at| rest[at + 1..].trim_ascii_start().starts_with(b"\""))
        && let Continue(len) = json::members(&rest[comma..], visit)
    {
        rest = &rest[comma + len..];
    }
    read_bytes
}
