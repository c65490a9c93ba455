//! The commands in the pages of `docs/`.
//!
//! A `console` block has commands after `$ `, each with its output. A comment that begins with `<!-- test` has hidden steps, such as
//! the start of a server. All of these (`examples`) run as one `script`, and their `output` is compared. Plain `sh` blocks need Docker or
//! a cluster, so tests only check the names in them.

mod examples;
mod output;
mod script;

use std::fs;

use anyhow::{Context, Result};

use crate::root;
pub use script::{check, with_outputs};

/// Returns the paths of the pages directly in `docs/`, which excludes the format pages.
///
/// # Errors
/// If the directory cannot be read.
pub fn names() -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(root().join("docs")).context("docs")? {
        let name = entry.context("docs")?.file_name().to_string_lossy().into_owned();
        if name.ends_with(".md") {
            names.push(format!("docs/{name}"));
        }
    }
    names.sort();
    Ok(names)
}

/// A block of commands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Block {
    /// Whether tests run it.
    pub runs: bool,
    /// The commands.
    pub text: String,
}

/// The `sh` blocks of a page, and then the commands that are run.
pub fn blocks(page: &str) -> Vec<Block> {
    let mut out = Vec::new();
    let mut lines = page.lines();
    while lines.any(|line| line.trim() == "```sh") {
        let text = lines.by_ref().take_while(|line| line.trim() != "```").flat_map(|line| [line, "\n"]).collect();
        out.push(Block { runs: false, text });
    }
    out.extend(examples::steps(page).into_iter().map(|step| Block { runs: true, text: step.commands }));
    out
}

/// Splits a block into commands, joining continued lines and skipping comments.
pub fn commands(text: &str) -> Vec<String> {
    let joined = text.replace("\\\n", " ");
    let lines = joined.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_blocks() {
        let page =
            "```console\n$ a \\\n  'b\nc'\nout\n$ d <<'END'\nit's\nEND\n```\n```yaml\nx: y\n```\n  ```sh\n  e\n  ```\n";
        let block = |runs, text: &str| Block { runs, text: text.to_owned() };
        assert_eq!(
            blocks(page),
            [block(false, "  e\n"), block(true, "a \\\n  'b\nc'\n"), block(true, "d <<'END'\nit's\nEND\n")]
        );
        assert_eq!(commands("a \\\n  b\n\n# d\n  e  f\n"), ["a b", "e f"]);
    }

    #[test]
    fn outputs_are_compared_and_renewed() {
        let page =
            |output: &str| format!("<!-- test\nsleep 600 &\nn=2\n-->\n```console\n$ echo $n lines\n{output}```\n");
        check(&page("2 lines\n")).unwrap();
        for wrong in ["3 lines\n", ""] {
            assert!(check(&page(wrong)).unwrap_err().to_string().contains("2 lines"));
            assert_eq!(with_outputs(&page(wrong)).unwrap(), page("2 lines\n"));
        }
        assert!(check("```console\n$ false\n```\n").is_err());
    }
}
