//! Configuration errors, which report all problems at once with their locations.

use std::fmt;

use skald_limits::mask_urls;

/// One error or warning.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The location, such as `config.yaml line 7` or `flag -target`. Empty if there is no single one.
    pub location: String,
    /// The message, which names the key.
    pub text: String,
}

impl Problem {
    /// Creates a problem. Passwords in URLs are masked, since `text` may quote a setting.
    pub fn new(location: impl Into<String>, text: impl Into<String>) -> Self {
        Self { location: location.into(), text: mask_urls(&text.into()).into_owned() }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.location.is_empty() { f.write_str(&self.text) } else { write!(f, "{}: {}", self.location, self.text) }
    }
}

/// An invalid configuration. Displays as one line per problem, each prefixed with `CONFIG ERROR:`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigError {
    /// The errors. Never empty.
    pub problems: Vec<Problem>,
    /// The warnings found before loading stopped. `Display` omits them.
    pub warnings: Vec<Problem>,
}

impl ConfigError {
    pub(crate) fn one(location: impl Into<String>, text: impl Into<String>) -> Self {
        vec![Problem::new(location, text)].into()
    }
}

impl From<Vec<Problem>> for ConfigError {
    fn from(problems: Vec<Problem>) -> Self {
        Self { problems, warnings: Vec::new() }
    }
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (i, problem) in self.problems.iter().enumerate() {
            let newline = if i == 0 { "" } else { "\n" };
            write!(f, "{newline}CONFIG ERROR: {problem}")?;
        }
        Ok(())
    }
}

impl std::error::Error for ConfigError {}
