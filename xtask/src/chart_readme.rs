//! `cargo xtask chart-readme`: generates the Helm chart's README from the comments in `values.yaml`.
//!
//! A comment that begins with `# -- ` describes the key below it, and every value gets a row. The parser supports only
//! the YAML used in `values.yaml`: indented blocks, with everything else inline.

use std::{fmt::Write, fs, path::Path};

use anyhow::{Context, Result};

/// Path of the chart.
const CHART: &str = "deploy/helm/skald";

/// Text before the table.
const HEAD: &str = "\
<!-- Written by `cargo xtask chart-readme` from values.yaml. -->

# Helm chart of Skald

Installs Skald on Kubernetes: as microservices, in [replicated mode](../../../docs/kubernetes.md) with three identical pods, or as one
process with one volume. It was tested on one node, and [never run](../../../docs/compatibility-tests.md#not-tested) in a cloud.

```sh
helm install skald deploy/helm/skald -f deploy/helm/skald/values-trial.yaml --wait
helm test skald
```

- On one node, with a shared volume as object store: [values-trial.yaml](values-trial.yaml) and
  [docs/minikube.md](../../../docs/minikube.md)
- In production on S3, in four sizes: [values-production-s3.yaml](values-production-s3.yaml) and
  [docs/production-s3.md](../../../docs/production-s3.md)
- Upgrades and scale-down: [docs/upgrade-and-scale-down.md](../../../docs/upgrade-and-scale-down.md)

## Values

| key | default | description |
|---|---|---|
";

/// One row of the table.
#[derive(Debug, PartialEq, Eq)]
struct Row {
    key: String,
    default: String,
    description: String,
}

/// Writes the README.
pub(crate) fn write(root: &Path) -> Result<()> {
    let values = fs::read_to_string(root.join(CHART).join("values.yaml")).context("values.yaml")?;
    fs::write(root.join(CHART).join("README.md"), readme(&values)).context("README.md")
}

/// The README for these values.
pub(crate) fn readme(values: &str) -> String {
    let mut out = HEAD.to_owned();
    for Row { key, default, description } in rows(values) {
        let default = if default.is_empty() { String::new() } else { format!("`{}`", default.replace('|', "\\|")) };
        writeln!(out, "| `{key}` | {default} | {} |", description.replace('|', "\\|"))
            .expect("a string takes everything");
    }
    out
}

fn rows(values: &str) -> Vec<Row> {
    let mut rows: Vec<Row> = Vec::new();
    // Indentation and name of the enclosing blocks.
    let mut blocks: Vec<(usize, &str)> = Vec::new();
    let mut description = String::new();
    for line in values.lines() {
        let text = line.trim_start();
        let indent = line.len() - text.len();
        if let Some(begin) = text.strip_prefix("# -- ") {
            description = begin.to_owned();
        } else if let Some(more) = text.strip_prefix("# ")
            && !description.is_empty()
        {
            description = format!("{description} {more}");
        } else if let Some(item) = text.strip_prefix("- ") {
            // List items form the default of the preceding key.
            if let Some(row) = rows.last_mut() {
                let before = row.default.trim_end_matches(']').to_owned();
                row.default = if before.is_empty() { format!("[{item}]") } else { format!("{before}, {item}]") };
            }
        } else if let Some((name, value)) = text.split_once(':')
            && !text.starts_with('#')
        {
            blocks.retain(|(outer, _)| *outer < indent);
            blocks.push((indent, name));
            let key = blocks.iter().map(|(_, name)| *name).collect::<Vec<_>>().join(".");
            let value = value.trim();
            if !value.is_empty() || !description.is_empty() {
                rows.push(Row { key, default: value.to_owned(), description: std::mem::take(&mut description) });
            } else {
                // Add a placeholder row for any list items that follow. It is removed below if it stays empty.
                rows.push(Row { key, default: String::new(), description: String::new() });
            }
        }
    }
    rows.retain(|row| !row.default.is_empty() || !row.description.is_empty());
    rows
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_readme_is_current() {
        let root = crate::cargo::workspace();
        let chart = root.join(CHART);
        let values = fs::read_to_string(chart.join("values.yaml")).expect("values.yaml");
        let current = fs::read_to_string(chart.join("README.md")).unwrap_or_default();
        assert_eq!(current, readme(&values), "`cargo xtask chart-readme` writes it");
    }

    #[test]
    fn every_value_has_a_row() {
        let values = "\
# A comment about nothing.
# -- One
# line.
a: 1
b:
  # -- Two.
  c: {d: \"x|y\"}
  e: []
f:
  g:
    - {h: 1}
    - {h: 2}
# -- A block.
i:
  j: \"\"
";
        let row = |key: &str, default: &str, description: &str| Row {
            key: key.into(),
            default: default.into(),
            description: description.into(),
        };
        let expect = [
            row("a", "1", "One line."),
            row("b.c", "{d: \"x|y\"}", "Two."),
            row("b.e", "[]", ""),
            row("f.g", "[{h: 1}, {h: 2}]", ""),
            row("i", "", "A block."),
            row("i.j", "\"\"", ""),
        ];
        assert_eq!(rows(values), expect);
        assert!(readme(values).ends_with("| `i` |  | A block. |\n| `i.j` | `\"\"` |  |\n"));
        assert!(readme(values).contains("| `{d: \"x\\|y\"}` | Two. |"));
    }
}
