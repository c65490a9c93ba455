//! Translation of escape sequences.

use super::{
    Operand, Scanner,
    class::{NOTHING, push_literal},
};

impl Scanner<'_> {
    /// Translates `\Q…\E`, whose end may be missing.
    pub(super) fn quoted(&mut self) {
        let start = self.at + 2;
        let rest = &self.chars[start..];
        let len = rest.windows(2).position(|pair| pair == ['\\', 'E']).unwrap_or(rest.len());
        if len > 0 {
            self.begin(Operand::Plain);
        }
        self.chars[start..start + len].iter().for_each(|&c| push_literal(&mut self.out, c));
        self.at = (start + len + 2).min(self.chars.len());
    }

    /// Translates any other escape outside of a class.
    pub(super) fn escape(&mut self) -> Result<(), String> {
        match self.peek(1) {
            Some(c @ ('b' | 'B')) => {
                self.out.push_str(if c == 'b' { r"(?-u:\b)" } else { r"(?-u:\B)" });
                self.at += 2;
            }
            Some('A' | 'z') => self.copy(2),
            Some(c @ ('d' | 'D' | 's' | 'S' | 'w' | 'W')) => self.perl_class(c),
            Some('p' | 'P') => self.property()?,
            _ => match char::from_u32(self.escaped_character()?) {
                Some(c) => push_literal(&mut self.out, c),
                None => self.out.push_str(NOTHING),
            },
        }
        Ok(())
    }

    /// Reads an escape that stands for one code point, which may be a surrogate.
    pub(super) fn escaped_character(&mut self) -> Result<u32, String> {
        let Some(c) = self.peek(1) else { return self.error_at("trailing backslash at end of expression", 0, 0) };
        let start = self.at;
        self.at += 2;
        let code = match c {
            'a' => Some(0x07),
            'f' => Some(0x0c),
            'n' => Some(0x0a),
            'r' => Some(0x0d),
            't' => Some(0x09),
            'v' => Some(0x0b),
            'x' => self.hex(),
            '0'..='7' => self.octal(c),
            _ => (c.is_ascii() && !c.is_ascii_alphanumeric()).then_some(c.into()),
        };
        code.map_or_else(|| self.error_at("invalid escape sequence", start, self.at), Ok)
    }

    /// Reads the rest of `\x41` or `\x{1F600}`.
    fn hex(&mut self) -> Option<u32> {
        let first = self.take()?;
        if first != '{' {
            let second = self.take()?;
            return Some(first.to_digit(16)? * 16 + second.to_digit(16)?);
        }
        let mut code = self.take()?.to_digit(16)?;
        loop {
            match self.take()? {
                '}' => return Some(code),
                digit => code = code * 16 + digit.to_digit(16)?,
            }
            if code > char::MAX.into() {
                return None;
            }
        }
    }

    /// Reads the rest of `\123`. It needs two digits or a leading zero, since `\1` would be a backreference.
    fn octal(&mut self, first: char) -> Option<u32> {
        let others = self.chars[self.at..].iter().take(2).map_while(|c| c.to_digit(8));
        let (len, code) = others.fold((0, first.to_digit(8)?), |(len, code), digit| (len + 1, code * 8 + digit));
        self.at += len;
        (len > 0 || first == '0').then_some(code)
    }

    fn take(&mut self) -> Option<char> {
        let c = self.peek(0)?;
        self.at += 1;
        Some(c)
    }
}
