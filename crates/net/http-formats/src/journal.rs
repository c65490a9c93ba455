//! The export format of the systemd journal, read in pieces of any size: <https://systemd.io/JOURNAL_EXPORT_FORMATS/>.
//!
//! A field is `NAME=text` in one line, or its name in one line, a length of 8 bytes, the value and a line feed. An empty line
//! ends an entry.

use skald_model::Timestamp;

/// The journal's own limit on a name.
const NAME_BYTES_MAX: usize = 64;
/// Longer values, such as core dumps, are cut. This is just below Loki's default of `max_line_size`.
const VALUE_BYTES_MAX: usize = 250_000;
/// Beyond this size, an entry takes no further field but its message.
const ENTRY_BYTES_MAX: usize = 1 << 20;
/// Memory of a field, apart from its text.
const FIELD_BYTES: usize = 96;

/// The field with the text of an entry.
pub const MESSAGE: &str = "MESSAGE";

/// One entry of the journal.
#[derive(Debug, PartialEq, Eq)]
pub struct JournalEntry {
    /// The time at which the journal received it.
    pub timestamp: Timestamp,
    fields: Fields,
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Fields {
    all: Vec<(String, Vec<u8>)>,
    bytes: usize,
    has_message: bool,
    is_cut: bool,
}

impl JournalEntry {
    /// The fields in their order. A name may repeat.
    pub fn fields(&self) -> impl Iterator<Item = (&str, &[u8])> {
        self.fields.all.iter().map(|(name, value)| (name.as_str(), value.as_slice()))
    }

    /// The first value of the field `name`.
    pub fn get(&self, name: &str) -> Option<&[u8]> {
        self.fields().find(|(own, _)| *own == name).map(|(_, value)| value)
    }

    /// The memory of the entry.
    pub fn bytes(&self) -> usize {
        self.fields.bytes
    }

    /// True if a field was too large or invalid, and is cut or missing.
    pub fn is_cut(&self) -> bool {
        self.fields.is_cut
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum State {
    #[default]
    Name,
    /// A value up to the end of its line.
    Text,
    Length,
    Binary {
        left: u64,
    },
}

/// Reads entries. No input is an error: what cannot be read is counted.
#[derive(Debug, Default)]
pub struct JournalParser {
    state: State,
    name: Vec<u8>,
    value: Vec<u8>,
    open: Fields,
    entries: Vec<JournalEntry>,
    entries_bytes: usize,
    unreadable: u64,
}

impl JournalParser {
    /// Reads the next piece of the input.
    pub fn feed(&mut self, mut input: &[u8]) {
        while !input.is_empty() {
            let used = match self.state {
                State::Name => self.read_name(input),
                State::Text => self.read_text(input),
                State::Length => self.read_length(input[0]),
                State::Binary { left } => self.read_binary(input, left),
            };
            input = &input[used..];
        }
    }

    /// Ends the input. The last entry needs no empty line.
    pub fn finish(&mut self) {
        if self.state == State::Name && self.name.is_empty() { self.end_entry() } else { self.unreadable += 1 }
    }

    /// Takes the complete entries.
    pub fn take_entries(&mut self) -> Vec<JournalEntry> {
        self.entries_bytes = 0;
        std::mem::take(&mut self.entries)
    }

    /// The memory of all that is read and not taken.
    pub fn bytes(&self) -> usize {
        self.entries_bytes + self.open.bytes + self.value.len()
    }

    /// The number of entries that were incomplete or had no time.
    pub fn unreadable(&self) -> u64 {
        self.unreadable
    }

    fn read_name(&mut self, input: &[u8]) -> usize {
        let end = input.iter().position(|byte| matches!(byte, b'=' | b'\n'));
        let room = NAME_BYTES_MAX + 1 - self.name.len();
        self.name.extend(input[..end.unwrap_or(input.len())].iter().take(room));
        let Some(end) = end else { return input.len() };
        match input[end] {
            b'=' => self.state = State::Text,
            _ if self.name.is_empty() => self.end_entry(),
            _ if is_name(&self.name) => self.state = State::Length,
            _ => self.end_field(),
        }
        end + 1
    }

    fn read_text(&mut self, input: &[u8]) -> usize {
        let end = input.iter().position(|byte| *byte == b'\n');
        self.add_to_value(&input[..end.unwrap_or(input.len())]);
        let Some(end) = end else { return input.len() };
        self.end_field();
        end + 1
    }

    fn read_length(&mut self, byte: u8) -> usize {
        self.value.push(byte);
        if let Some(length) = self.value.first_chunk() {
            self.state = State::Binary { left: u64::from_le_bytes(*length) };
            self.value.clear();
        }
        1
    }

    fn read_binary(&mut self, input: &[u8], left: u64) -> usize {
        let length = left.min(input.len() as u64);
        self.add_to_value(&input[..length as usize]);
        // Only the end of the line follows the value.
        self.state = if length == left { State::Text } else { State::Binary { left: left - length } };
        length as usize
    }

    fn add_to_value(&mut self, bytes: &[u8]) {
        let kept = bytes.len().min(VALUE_BYTES_MAX - self.value.len());
        self.value.extend_from_slice(&bytes[..kept]);
        self.open.is_cut |= kept < bytes.len();
    }

    fn end_field(&mut self) {
        self.state = State::Name;
        let (name, value) = (std::mem::take(&mut self.name), std::mem::take(&mut self.value));
        let is_first_message = name == MESSAGE.as_bytes() && !self.open.has_message;
        if !is_name(&name) || (self.open.bytes > ENTRY_BYTES_MAX && !is_first_message) {
            self.open.is_cut = true;
            return;
        }
        self.open.has_message |= is_first_message;
        self.open.bytes += FIELD_BYTES + name.len() + value.len();
        self.open.all.push((String::from_utf8_lossy_owned(name), value));
    }

    fn end_entry(&mut self) {
        let fields = std::mem::take(&mut self.open);
        let time = fields.all.iter().find(|(name, _)| name == "__REALTIME_TIMESTAMP");
        let micros = time.and_then(|(_, digits)| str::from_utf8(digits).ok()?.parse::<i64>().ok());
        match micros {
            Some(micros) => {
                self.entries_bytes += fields.bytes;
                self.entries.push(JournalEntry { timestamp: Timestamp(micros.saturating_mul(1000)), fields });
            }
            None => self.unreadable += u64::from(fields != Fields::default()),
        }
    }
}

fn is_name(name: &[u8]) -> bool {
    (1..=NAME_BYTES_MAX).contains(&name.len())
        && name.iter().all(|byte| matches!(byte, b'A'..=b'Z' | b'0'..=b'9' | b'_'))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(input: &[u8], piece: usize) -> (Vec<JournalEntry>, u64) {
        let mut parser = JournalParser::default();
        input.chunks(piece).for_each(|piece| parser.feed(piece));
        parser.finish();
        (parser.take_entries(), parser.unreadable())
    }

    #[test]
    fn entries_do_not_depend_on_the_pieces() {
        let input = b"__REALTIME_TIMESTAMP=1\nMESSAGE\n\x04\0\0\0\0\0\0\0a\n\nb\nEMPTY\n\0\0\0\0\0\0\0\0\n\n\n\
                      MESSAGE=no time\n\n__REALTIME_TIMESTAMP=2\nnot a field\nMESSAGE=c=d\n";
        for piece in 1..=input.len() {
            let (entries, unreadable) = parse(input, piece);
            let read = entries.iter().map(|entry| (entry.timestamp.0, entry.get(MESSAGE).unwrap(), entry.is_cut()));
            assert_eq!(Vec::from_iter(read), [(1000, &b"a\n\nb"[..], false), (2000, b"c=d", true)]);
            assert_eq!(unreadable, 1);
        }
    }

    #[test]
    fn a_huge_entry_is_cut_and_keeps_its_message() {
        let dump = format!("DUMP={}\n", "x".repeat(300_000)).repeat(8);
        let (entries, _) = parse(format!("__REALTIME_TIMESTAMP=1\n{dump}MESSAGE=crashed\n").as_bytes(), 4096);
        assert!(entries[0].is_cut() && entries[0].bytes() < ENTRY_BYTES_MAX + VALUE_BYTES_MAX);
        assert_eq!(entries[0].get(MESSAGE).unwrap(), b"crashed");
    }
}
