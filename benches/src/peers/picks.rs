//! Takes the values of a query's variables from the logs, so that a file of queries holds no address or name.
//!
//! The line `$x in syslog/auth: from (\S+) port` gives `$x` one text of the expression's group, found in the files of
//! that folder.

use std::{collections::HashSet, path::Path};

use anyhow::{Context, Result};
use regex::Regex;

use super::folder::Log;

/// Returns a file of queries with a value in place of each pick.
pub(super) fn resolve(file: &str, logs: &[Log]) -> Result<String> {
    replace(file, |folder, expression| pick(logs, folder, &Regex::new(expression)?))
}

/// Replaces each pick with the `value` for its folder and its expression.
pub(super) fn replace(file: &str, value: impl Fn(&str, &str) -> Result<String>) -> Result<String> {
    let form = Regex::new(r"^(\$\w+) in (\S+): (.+)$")?;
    let resolved = |line: &str| match form.captures(line).map(|found| found.extract()) {
        Some((_, [variable, folder, expression])) => {
            let value = value(folder, expression).with_context(|| format!("`{line}`"))?;
            Ok(format!("{variable} = {value}\n"))
        }
        None => Ok(format!("{line}\n")),
    };
    file.lines().map(resolved).collect()
}

/// Takes the middle one of the distinct matches, because the first and the last are often unusual.
fn pick(logs: &[Log], folder: &str, expression: &Regex) -> Result<String> {
    let logs = logs.iter().filter(|log| Path::new(&log.names.file).starts_with(folder));
    let lines = logs.flat_map(|log| &log.lines);
    let groups = lines.flat_map(|line| expression.captures_iter(line)).filter_map(|found| found.get(1));
    let mut seen = HashSet::new();
    let distinct: Vec<&str> = groups.map(|group| group.as_str()).filter(|text| seen.insert(*text)).collect();
    let middle =
        distinct.get(distinct.len() / 2).context("the expression's group matches in no line of that folder")?;
    Ok((*middle).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peers::folder::Names;

    fn logs() -> [Log; 2] {
        [("web/a.log", "id=1 id=1 id=1 id=2 id=3"), ("webshop/a.log", "id=7 id=8 id=9")]
            .map(|(path, line)| Log { names: Names::of(Path::new(path)), lines: vec![line.to_owned()] })
    }

    #[test]
    fn a_variable_gets_the_middle_value_of_its_folder() {
        let resolved = resolve("n | instant\n$x in a\n$y = 4\n$x in web: id=(\\d)", &logs()).unwrap();
        assert_eq!(resolved, "n | instant\n$x in a\n$y = 4\n$x = 2\n");
    }

    #[test]
    fn a_pick_without_a_value_names_its_line() {
        for line in ["$x in db: id=(.)", "$x in web: id=.", "$x in web: ("] {
            assert!(resolve(line, &logs()).unwrap_err().to_string().contains(line), "{line}");
        }
    }
}
