//! Translation of groups and flags.

use super::{Operand, Scanner};

/// Go's flags. Extended mode is not among them.
const FLAGS: [char; 4] = ['i', 'm', 's', 'U'];

/// For each of [`FLAGS`], whether it is set or cleared, if either.
type Changes = [Option<bool>; FLAGS.len()];

impl Scanner<'_> {
    /// Translates the opening of a group, or bare flags such as `(?i)`.
    pub(super) fn open_group(&mut self) -> Result<(), String> {
        match (self.peek(1), self.peek(2), self.peek(3)) {
            (Some('?'), Some('P'), Some('<')) if self.peek(4).is_some() => self.named_group(4),
            (Some('?'), Some('<'), Some(_)) => self.named_group(3),
            (Some('?'), ..) => self.flags(),
            _ => {
                self.groups += 1;
                self.enter("(");
                self.at += 1;
                Ok(())
            }
        }
    }

    pub(super) fn close_group(&mut self) -> Result<(), String> {
        let Some(is_ungreedy) = self.open_groups.pop() else { return self.error("unexpected )") };
        self.is_ungreedy = is_ungreedy;
        self.pending_flags.clear();
        self.operand = Operand::Plain;
        self.copy(1);
        Ok(())
    }

    fn enter(&mut self, opening: &str) {
        self.begin(Operand::Missing);
        self.open_groups.push(self.is_ungreedy);
        self.out.push_str(opening);
    }

    /// Translates the opening of a group whose name follows `prefix_len` characters.
    fn named_group(&mut self, prefix_len: usize) -> Result<(), String> {
        let start = self.at + prefix_len;
        let end = start + self.chars[start..].iter().take_while(|c| **c != '>').count();
        let name = self.text(start, end);
        let is_valid = !name.is_empty() && name.chars().all(|c| c == '_' || c.is_ascii_alphanumeric());
        if !is_valid || end == self.chars.len() {
            return self.error_at("invalid named capture", self.at, end + 1);
        }
        let written = if name.starts_with(|c: char| c.is_ascii_digit()) { format!("_{name}") } else { name.clone() };
        let opening = format!("(?P<{written}>");
        let is_new = self.written_names.insert(written);
        self.enter(if is_new { &opening } else { "(" });
        self.groups += 1;
        self.names.push((self.groups, name));
        self.at = end + 1;
        Ok(())
    }

    /// Translates `(?i)`, `(?is-m:` or `(?:`.
    fn flags(&mut self) -> Result<(), String> {
        let (changes, len) = self.flag_changes()?;
        let [others @ .., ungreedy] = changes;
        let with_state = |state| FLAGS.iter().zip(others).filter(move |(_, change)| *change == Some(state));
        let [set, cleared] = [true, false].map(|state| with_state(state).map(|(flag, _)| flag).collect::<String>());
        let flags = if cleared.is_empty() { set } else { format!("{set}-{cleared}") };
        if self.peek(len - 1) == Some(':') {
            self.enter(&format!("(?{flags}:"));
        } else if !flags.is_empty() {
            self.pending_flags.push_str(&format!("(?{flags})"));
        }
        self.is_ungreedy = ungreedy.unwrap_or(self.is_ungreedy);
        self.at += len;
        Ok(())
    }

    /// Reads the flags at the cursor, which may repeat. Returns them with their length from `(` to `:` or `)`.
    fn flag_changes(&self) -> Result<(Changes, usize), String> {
        let mut changes = Changes::default();
        let mut is_set = true;
        let mut len = 2;
        while let Some(c) = self.peek(len) {
            let follows_minus = self.peek(len - 1) == Some('-');
            len += 1;
            match (c, FLAGS.iter().position(|flag| *flag == c)) {
                (_, Some(flag)) => changes[flag] = Some(is_set),
                ('-', _) if is_set => is_set = false,
                (':' | ')', _) if !follows_minus => return Ok((changes, len)),
                _ => break,
            }
        }
        self.error_at("invalid or unsupported Perl syntax", self.at, self.at + len)
    }
}
