//! Formatting of integers and characters.

use super::spec::Spec;
use skald_go_compat::literal::quote;

/// A formatted number.
pub(super) enum Padded {
    /// Already padded.
    Done(String),
    /// Not yet padded.
    Open(String),
}

/// Formats an integer with `verb`. Returns `None` if the verb does not apply to integers.
pub(super) fn write(n: i64, verb: char, spec: &Spec) -> Option<Padded> {
    let character = || u32::try_from(n).ok().and_then(char::from_u32).unwrap_or('\u{fffd}');
    Some(match verb {
        'v' | 'd' => Padded::Done(digits(n, 10, verb, spec)),
        'b' => Padded::Done(digits(n, 2, verb, spec)),
        'o' | 'O' => Padded::Done(digits(n, 8, verb, spec)),
        'x' | 'X' => Padded::Done(digits(n, 16, verb, spec)),
        'c' => Padded::Open(character().to_string()),
        'q' => {
            let c = character();
            let body = match c {
                '\'' => "\\'".to_owned(),
                '"' => "\"".to_owned(),
                c => {
                    let quoted = quote(&c.to_string());
                    quoted[1..quoted.len() - 1].to_owned()
                }
            };
            let body = if spec.plus { ascii(&body) } else { body };
            Padded::Open(format!("'{body}'"))
        }
        'U' => {
            let digits = spec.precision.unwrap_or(4).max(4);
            let mut text = format!("U+{:0digits$X}", n as u64);
            if spec.sharp && !character().is_control() && character() != '\u{fffd}' {
                text += &format!(" '{}'", character());
            }
            let mut out = String::new();
            spec.pad_blank(&text, &mut out);
            Padded::Done(out)
        }
        _ => return None,
    })
}

fn digits(n: i64, radix: u64, verb: char, spec: &Spec) -> String {
    let mut out = String::new();
    if spec.precision == Some(0) && n == 0 {
        spec.pad_blank("", &mut out);
        return out;
    }
    let abs = n.unsigned_abs();
    let plain = match (radix, verb) {
        (2, _) => format!("{abs:b}"),
        (8, _) => format!("{abs:o}"),
        (16, 'X') => format!("{abs:X}"),
        (16, _) => format!("{abs:x}"),
        _ => abs.to_string(),
    };
    let signed = n < 0 || spec.plus || spec.space;
    let least = match (spec.precision, spec.width) {
        (Some(precision), _) => precision,
        (None, Some(width)) if spec.zero && !spec.minus => width.saturating_sub(usize::from(signed)),
        _ => 0,
    };
    let mut body = format!("{plain:0>least$}");
    if spec.sharp {
        match radix {
            2 => body.insert_str(0, "0b"),
            8 if !body.starts_with('0') => body.insert(0, '0'),
            16 => body.insert_str(0, if verb == 'X' { "0X" } else { "0x" }),
            _ => {}
        }
    }
    if verb == 'O' {
        body.insert_str(0, "0o");
    }
    if n < 0 {
        body.insert(0, '-');
    } else if spec.plus {
        body.insert(0, '+');
    } else if spec.space {
        body.insert(0, ' ');
    }
    spec.pad_blank(&body, &mut out);
    out
}

/// Escapes all non-ASCII characters.
pub(super) fn ascii(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match c as u32 {
            0..=0x7f => out.push(c),
            code @ 0x80..=0xffff => out.push_str(&format!("\\u{code:04x}")),
            code => out.push_str(&format!("\\U{code:08x}")),
        }
    }
    out
}
