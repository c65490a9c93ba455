//! Reading the configuration file and parsing it as YAML.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use yaml_serde::Value;

use crate::{ConfigError, keys::locate::Lines};

/// Reads from the real file system, for [`crate::Config::load_with`].
pub(crate) fn read_file(path: &Path) -> io::Result<String> {
    fs::read_to_string(path)
}

/// The path and content of the first of `files` that exists. `None` if `files` is empty.
pub(crate) fn first_existing(
    files: &[String],
    read: impl Fn(&Path) -> io::Result<String>,
) -> Result<Option<(PathBuf, String)>, ConfigError> {
    for file in files {
        match read(Path::new(file)) {
            Ok(text) => return Ok(Some((PathBuf::from(file), text))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(ConfigError::one(file, format!("cannot be read: {error}"))),
        }
    }
    match files {
        [] => Ok(None),
        _ => Err(ConfigError::one("flag -config.file", format!("none of these files exists: {}", files.join(", ")))),
    }
}

/// Parses `text`, resolving anchors and merge keys.
pub(crate) fn parse_yaml(file: &str, text: &str) -> Result<Value, ConfigError> {
    let parsed = yaml_serde::from_str::<Value>(text).and_then(|mut value| {
        value.apply_merge()?;
        Ok(value)
    });
    parsed.map_err(|error| {
        let reason = error.to_string();
        if let Some(key) = duplicate_key(&reason)
            && let Some((first, again)) = Lines::new(text).duplicate(key)
        {
            let text = format!("'{key}' appears twice in its block, first on line {first}");
            return ConfigError::one(format!("{file} line {again}"), text);
        }
        match error.location() {
            Some(at) if text.lines().nth(at.line().saturating_sub(1)).is_some_and(is_indented_by_tab) => {
                ConfigError::one(format!("{file} line {}", at.line()), "a tab cannot indent YAML: use spaces")
            }
            Some(at) => ConfigError::one(format!("{file} line {}", at.line()), reason),
            None => ConfigError::one(file, reason),
        }
    })
}

fn is_indented_by_tab(line: &str) -> bool {
    line.trim_start_matches(' ').starts_with('\t')
}

/// The key in the parser's error message, if the error is a duplicate key.
fn duplicate_key(reason: &str) -> Option<&str> {
    let (_, key) = reason.split_once("duplicate entry with key ")?;
    match key.strip_prefix('"') {
        Some(key) => key.split('"').next(),
        None => key.split(' ').next(),
    }
}

#[cfg(test)]
mod tests {
    use super::parse_yaml;

    #[test]
    fn errors_name_their_line() {
        for (text, expect) in [
            ("a: 1\nb: 2\na: 3\n", "c.yaml line 3: 'a' appears twice in its block, first on line 1"),
            ("a:\n  29: {}\n  b: {}\n  29: {}\n", "c.yaml line 4: '29' appears twice in its block, first on line 2"),
            ("a:\n  b: {c: 1, c: 2}\n", "c.yaml line 2: "),
            ("a: 1\nb: [\n", "c.yaml line "),
        ] {
            let error = parse_yaml("c.yaml", text).unwrap_err().to_string();
            assert!(error.contains(expect), "{text}: {error}");
        }
    }
}
