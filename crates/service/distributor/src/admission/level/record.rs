//! The level in the fields of a record: a line of JSON, the pairs and the object in a text, or a document.

use std::{
    cell::Cell,
    ops::ControlFlow::{Break, Continue},
};

use memchr::memchr_iter;
use skald_logql::stage::line_fields::{Member, VisitMember, Written, json};
use skald_model::escapes;
use smallvec::SmallVec;

use super::{
    LevelDetector, Pairs,
    errors::{is_real_error, without_punctuation},
    headers,
    keys::{self, Role},
    keyword,
    numbered::{self, Numbered, is_number},
    of_value,
    ranking::{Found, NAME_OF_NUMBER, NAMES_MAX, NUMBER, OTHER_NAME, Source, best, best_of},
};

/// Maximum depth of a level or a message (Loki's `log_level_from_json_max_depth`, which counts from 0).
const DEPTH_MAX: usize = 3;

/// Limit on the messages within messages that are read, such as a program's within Docker's within an agent's.
const NESTING_MAX: usize = 3;

/// Limit on the messages of one record that are read.
const MESSAGES_MAX: usize = 4;

/// What a field with a text is to its record. A later kind is read only if the earlier kinds show no level.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum TextKind {
    Message,
    /// A field such as `body`, which is the message only in some records.
    Other,
    Nested,
}

/// A field that is read as a line.
struct Text<'a> {
    kind: TextKind,
    is_wrapped_line: bool,
    value: Written<'a>,
}

/// What the fields of a record have shown so far.
#[derive(Default)]
struct Record<'a> {
    found: Option<Found<'static>>,
    has_number: bool,
    has_error: bool,
    /// In the order of their kinds.
    texts: SmallVec<Text<'a>, MESSAGES_MAX>,
}

impl<'a> Record<'a> {
    fn add_text(&mut self, text: Text<'a>) {
        let at = self.texts.partition_point(|other| other.kind <= text.kind);
        if at < MESSAGES_MAX {
            self.texts.truncate(MESSAGES_MAX - 1);
            self.texts.insert(at, text);
        }
    }
}

impl LevelDetector<'_> {
    /// Returns the level of a record whose members `walk` visits. `own` is what its text outside them shows.
    pub(super) fn of_record<'a>(
        &self,
        walk: impl Fn(&mut VisitMember<'a, '_>),
        mut numbered: Numbered,
        own: Option<Found<'static>>,
        nesting: usize,
    ) -> Option<Found<'static>> {
        let mut record = Record { found: own, ..Record::default() };
        walk(&mut |member| {
            self.note(member, &mut record);
            // No other field can overrule the tenant's first name.
            let is_final = matches!(record.found, Some(Found { source: Source::Field, order: 0, .. }));
            if is_final { Break(()) } else { Continue(()) }
        });
        let mut found = record.found;
        if record.has_number && found.is_none_or(|found| (found.source, found.order) > (Source::Field, NUMBER)) {
            walk(&mut |member| {
                if may_hold_level(&member) {
                    let depth = if self.rank_of_path(&member).is_some() { 1 } else { member.depth };
                    numbered.add(member.key, member.value.text, depth, self.keys.is_level(member.key));
                }
                Continue(())
            });
            found = best(found, numbered.found());
        }
        let found = best_of(found, Source::Message, || self.of_texts(&record.texts, nesting));
        best(found, record.has_error.then(|| Found::of_error(found)))
    }

    #[inline]
    fn note<'a>(&self, member: Member<'a>, record: &mut Record<'a>) {
        let Member { key, parent, value, depth, is_element } = member;
        let role = match self.keys.role(key) {
            Some(Role::Level) => Role::Level,
            _ if self.rank_of_path(&member).is_some() => Role::Level,
            _ if keys::is_error(parent) => Role::Error,
            Some(role) => role,
            None if matches!(key, b"name" | b"label" | b"value") && self.keys.is_level(parent) => Role::OtherLevel,
            None => return,
        };
        let found = match role {
            Role::Error => {
                record.has_error = record.has_error || is_real_error(value.text);
                return;
            }
            Role::Kind if depth == 1 + usize::from(is_element) => {
                let word = without_punctuation(value.text);
                let level = word.iter().all(u8::is_ascii_alphabetic).then(|| keyword::find(word)).flatten();
                level.map(|level| Source::Kind.with(level))
            }
            _ if !may_hold_level(&member) => return,
            Role::Level if is_number(value.text) => {
                record.has_number = true;
                return;
            }
            Role::Level | Role::OtherLevel => of_value(value.text).map(|level| self.ranked(&member, level)),
            Role::Message => {
                let kind = if depth == 1 { TextKind::Message } else { TextKind::Nested };
                let is_wrapped_line = depth == 1 && key == json::WRAPPER_KEY.as_bytes();
                return record.add_text(Text { kind, is_wrapped_line, value });
            }
            Role::Text if depth == 1 => {
                return record.add_text(Text { kind: TextKind::Other, is_wrapped_line: false, value });
            }
            Role::Text | Role::Kind => return,
        };
        record.found = best(record.found, found);
    }

    /// Returns the position of a name such as `log.level` that is the whole path to `member`.
    #[inline]
    fn rank_of_path(&self, member: &Member<'_>) -> Option<usize> {
        (member.depth == 2).then(|| self.keys.rank_of_path(member.parent, member.key))?
    }

    /// Returns the finding of a `member` that states `level`.
    fn ranked(&self, member: &Member<'_>, level: &'static str) -> Found<'static> {
        let (depth, order) = match (self.rank_of_path(member), self.keys.rank_of_key(member.key)) {
            (Some(rank), _) => (1, rank),
            (None, Some(rank)) => (member.depth, rank),
            // `"level":{"name":"ERROR","no":40}`
            (None, None) if self.keys.is_level(member.parent) => (member.depth - 1, NAME_OF_NUMBER),
            (None, None) if member.depth == 1 && numbered::is_name_of_number(member.key) => (1, NAME_OF_NUMBER),
            (None, None) if member.depth == 1 && !member.key.contains(&b'.') => (1, OTHER_NAME),
            // `config.log_level` is more often a setting.
            (None, None) => return Source::Kind.with(level),
        };
        if depth == 1 {
            return Source::Field.with(level).in_order(order);
        }
        Source::Nested.with(level).in_order((depth - 1) * NAMES_MAX + order)
    }

    fn of_texts(&self, texts: &[Text<'_>], nesting: usize) -> Option<Found<'static>> {
        let of_text = |text: &Text<'_>| {
            let found = self.of_field(text.value, nesting)?;
            Some(match text.kind {
                _ if text.is_wrapped_line => found.within_wrapper(),
                TextKind::Message | TextKind::Other => found.within(Source::Message),
                TextKind::Nested => found.within(Source::Nested).in_order(usize::MAX),
            })
        };
        let of_kind = |texts: &[Text<'_>]| texts.iter().map(of_text).fold(None, best);
        texts.chunk_by(|text, next| text.kind == next.kind).find_map(of_kind)
    }

    /// Reads the text of a field as a line.
    fn of_field(&self, Written { mut text, has_escapes }: Written<'_>, nesting: usize) -> Option<Found<'static>> {
        if nesting == NESTING_MAX {
            return None;
        }
        let mut resolved = Vec::new();
        if has_escapes {
            resolved.reserve(text.len());
            escapes::resolve(text, &mut resolved);
            text = &resolved;
        }
        self.of_line(text, nesting + 1)
    }

    /// Returns the level of a line that begins with an object.
    pub(super) fn of_json(&self, line: &[u8], nesting: usize) -> Option<Found<'static>> {
        // pino's usual lines need no walk.
        if let Some((level, rest)) = numbered::of_pino_start(line)
            && self.keys.is_level(b"level")
            && !self.keys.may_be_in_json(rest, |role| matches!(role, Role::Level | Role::OtherLevel))
        {
            return Some(Source::Field.with(level));
        }
        // Serilog's compact format omits the level `info`.
        let own = line.starts_with(br#"{"@t":"#).then_some(Source::Default.with("info"));
        if line.trim_ascii_end().ends_with(b"}") && !self.keys.may_be_in_json(line, |_| true) {
            return own;
        }
        let read_bytes = Cell::new(line.len());
        let found = self.of_record(|visit| read_bytes.set(walk(line, visit)), Numbered::of_json(line), own, nesting);
        match found {
            Some(Found { level: "info", .. }) => {
                best(found, headers::cloud_native_pg(line).map(|level| Source::Header.with(level)))
            }
            Some(_) => found,
            // What follows the object, or a mistake in it, is text.
            None => keyword::locate(&line[read_bytes.get()..]).map(keyword::Word::guess),
        }
    }

    /// Returns the level of a document. The names of its `fields` have their keys joined by dots.
    pub(super) fn of_document<'k, 'p>(&self, fields: impl Pairs<'k, 'p>, line: &[u8]) -> Option<Found<'static>> {
        let own = self.of_line(line, 0).map(Found::within_wrapper);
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
