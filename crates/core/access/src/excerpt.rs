//! Bounded values for the audit log.

use std::fmt;

use aws_lc_rs::digest::{Context, SHA256};

/// A text that is kept whole up to a limit. A longer one is cut, and displayed with its length and SHA-256.
pub struct Excerpt {
    kept: String,
    bytes_max: usize,
    bytes: usize,
    /// Hash of the whole text, once it exceeds the limit.
    hash: Option<Context>,
}

impl Excerpt {
    /// Starts with `text`, and keeps at most `bytes_max` bytes.
    pub fn new(text: &str, bytes_max: usize) -> Self {
        let mut excerpt = Self { kept: String::new(), bytes_max, bytes: 0, hash: None };
        excerpt.push(text);
        excerpt
    }

    /// Appends `text`.
    pub fn push(&mut self, text: &str) {
        self.bytes += text.len();
        if let Some(hash) = &mut self.hash {
            return hash.update(text.as_bytes());
        }
        let (fitting, rest) = text.split_at(text.floor_char_boundary(self.bytes_max - self.kept.len()));
        self.kept.push_str(fitting);
        if !rest.is_empty() {
            let hash = self.hash.insert(Context::new(&SHA256));
            hash.update(self.kept.as_bytes());
            hash.update(rest.as_bytes());
        }
    }
}

impl fmt::Display for Excerpt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.kept)?;
        let Some(hash) = self.hash.clone() else { return Ok(()) };
        write!(f, " [cut from {} bytes, sha256:", self.bytes)?;
        hash.finish().as_ref().iter().try_for_each(|byte| write!(f, "{byte:02x}"))?;
        f.write_str("]")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::TokenHash;

    #[test]
    fn a_cut_text_has_the_hash_of_the_whole() {
        assert_eq!(Excerpt::new("aä", 3).to_string(), "aä");
        let mut excerpt = Excerpt::new("a", 3);
        excerpt.push("bä");
        excerpt.push("c");
        assert_eq!(excerpt.to_string(), format!("ab [cut from 5 bytes, {}]", TokenHash::of("abäc".as_bytes())));
    }
}
