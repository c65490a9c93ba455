//! Finds the steps of a page.

use std::ops::Range;

/// A command that the reader sees, or some hidden ones.
pub(super) struct Step {
    pub(super) commands: String,
    /// The lines of the page that show the output. A hidden step has none.
    pub(super) shown: Option<Range<usize>>,
}

pub(super) fn steps(page: &str) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut lines = page.lines().enumerate();
    while let Some((_, line)) = lines.next() {
        match line {
            "<!-- test" => {
                let hidden = lines.by_ref().map(|(_, line)| line).take_while(|line| *line != "-->");
                steps.push(Step { commands: hidden.flat_map(|line| [line, "\n"]).collect(), shown: None });
            }
            "```console" => steps.extend(of_block(lines.by_ref().take_while(|(_, line)| *line != "```"))),
            _ => {}
        }
    }
    steps
}

fn of_block<'a>(lines: impl Iterator<Item = (usize, &'a str)>) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    for (number, line) in lines {
        let shown = Some(number + 1..number + 1);
        match (steps.last_mut(), line.strip_prefix("$ ")) {
            (Some(step), _) if is_unfinished(&step.commands) => {
                *step = Step { commands: format!("{}{line}\n", step.commands), shown }
            }
            (Some(Step { shown: Some(output), .. }), None) => output.end += 1,
            (_, command) => steps.push(Step { commands: format!("{}\n", command.unwrap_or(line)), shown }),
        }
    }
    steps
}

/// A command goes on after a backslash, within single quotes, and up to the `END` of a document.
fn is_unfinished(command: &str) -> bool {
    if command.contains("<<'END'") {
        return !command.ends_with("\nEND\n");
    }
    command.ends_with("\\\n") || command.matches('\'').count() % 2 == 1
}
