//! Formatting of label sets in Prometheus notation.

use std::fmt;

use super::Labels;

/// Prometheus notation, see [`write_pairs`].
impl fmt::Display for Labels {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_pairs(f, self.iter())
    }
}

/// Writes names and values in Prometheus notation: `{a="b", c="d"}`, values quoted and escaped as Go's `%q` does for
/// ASCII controls, quotes and backslashes.
///
/// # Errors
/// Those of `out`; a `String` has none.
pub fn write_pairs<'a>(out: &mut impl fmt::Write, pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> fmt::Result {
    out.write_str("{")?;
    for (i, (name, value)) in pairs.into_iter().enumerate() {
        if i > 0 {
            out.write_str(", ")?;
        }
        out.write_str(name)?;
        out.write_str("=\"")?;
        let mut plain = 0;
        for (at, byte) in value.bytes().enumerate() {
            // All of these are characters of one byte.
            if byte >= 0x20 && byte != 0x7f && byte != b'"' && byte != b'\\' {
                continue;
            }
            out.write_str(&value[plain..at])?;
            plain = at + 1;
            match byte {
                b'"' => out.write_str("\\\"")?,
                b'\\' => out.write_str("\\\\")?,
                b'\n' => out.write_str("\\n")?,
                b'\r' => out.write_str("\\r")?,
                b'\t' => out.write_str("\\t")?,
                byte => write!(out, "\\x{byte:02x}")?,
            }
        }
        out.write_str(&value[plain..])?;
        out.write_str("\"")?;
    }
    out.write_str("}")
}

impl fmt::Debug for Labels {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
