//! Generates `docs/http-api.md` from the server's OpenAPI document. Run `cargo run -p skald-deploy-tests` to update it.

pub mod example;

use std::fmt::Write;

use anyhow::{Context, Result, ensure};
use yaml_serde::Value;

use self::example::Example;
use crate::read;

/// Path of the generated page.
pub const PAGE: &str = "docs/http-api.md";

/// Path of the OpenAPI document.
const SOURCE: &str = "crates/bin/skald/src/api/openapi.yaml";

const HEAD: &str = "\
# HTTP API

<!-- Written by `cargo run -p skald-deploy-tests` from crates/bin/skald/src/api/openapi.yaml. -->

Look up an endpoint here to call Skald from a script or a program. For example, this lists the names of the labels:

```bash
curl http://127.0.0.1:3100/loki/api/v1/labels
```

";

const METHODS: [&str; 4] = ["get", "post", "put", "delete"];

/// One method of one path.
pub struct Operation<'a> {
    /// The lowercase method, such as `get`.
    pub method: &'a str,
    /// The path template, with `{name}` placeholders.
    pub path: &'a str,
    /// The OpenAPI operation object.
    pub node: &'a Value,
    /// The OpenAPI path item.
    item: &'a Value,
}

impl<'a> Operation<'a> {
    /// Returns the parameters of its path, and then its own.
    fn parameters(&self, document: &'a Value) -> Result<Vec<&'a Value>> {
        let lists = [&self.item["parameters"], &self.node["parameters"]];
        let parameters = lists.into_iter().filter_map(Value::as_sequence).flatten();
        parameters.map(|parameter| resolved(document, parameter)).collect()
    }
}

/// Reads the OpenAPI document.
///
/// # Errors
/// If it is not valid YAML.
pub fn document() -> Result<Value> {
    yaml_serde::from_str(&read(SOURCE)?).context(SOURCE)
}

/// Returns all operations in document order.
pub fn operations(document: &Value) -> Vec<Operation<'_>> {
    let paths = document["paths"].as_mapping().into_iter().flatten();
    let paths = paths.filter_map(|(path, item)| Some((path.as_str()?, item)));
    paths
        .flat_map(|(path, item)| {
            METHODS.into_iter().filter_map(move |method| {
                let node = item.get(method)?;
                Some(Operation { method, path, node, item })
            })
        })
        .collect()
}

/// Returns each method with each of its paths, and each operation with each of its parameters.
///
/// # Errors
/// If the document is not valid.
pub fn routes() -> Result<Vec<String>> {
    let document = document()?;
    let mut routes = Vec::new();
    for operation in operations(&document) {
        let Operation { method, path, node, item } = operation;
        let mut methods = [vec![method], names(&node["x-methods"])].concat();
        methods.extend((node["x-form"].as_bool() == Some(true)).then_some("post"));
        for path in [vec![path], names(&item["x-paths"])].concat() {
            routes.extend(methods.iter().map(|method| format!("{} {path}", method.to_uppercase())));
        }
        let route = format!("{} {path}", method.to_uppercase());
        for parameter in operation.parameters(&document)? {
            routes.push(format!("{route} {}", text(parameter, "name")?));
        }
        routes.extend(form(node).into_iter().map(|(name, _)| format!("{route} {name}")));
    }
    Ok(routes)
}

/// Generates the page.
///
/// # Errors
/// If the document lacks a field that the page needs.
pub fn page() -> Result<String> {
    let document = document()?;
    let operations = operations(&document);
    let mut out = format!(
        "{HEAD}{}\n\n`/openapi.json` serves this reference as an OpenAPI document.\n",
        text(&document["info"], "description")?
    );
    for tag in document["tags"].as_sequence().context("no tags")? {
        let tag = text(tag, "name")?;
        write!(out, "\n## {tag}\n")?;
        let own: Vec<_> = operations.iter().filter(|operation| operation.node["tags"][0] == *tag).collect();
        ensure!(!own.is_empty(), "nothing belongs to {tag}");
        for operation in own {
            let place = || format!("{} {}", operation.method, operation.path);
            describe(&mut out, &document, operation).with_context(place)?;
        }
    }
    Ok(out)
}

fn text<'a>(node: &'a Value, key: &str) -> Result<&'a str> {
    node[key].as_str().with_context(|| format!("no {key}"))
}

/// Returns the target of `node` if it is a `$ref`, otherwise `node` itself.
fn resolved<'a>(document: &'a Value, node: &'a Value) -> Result<&'a Value> {
    let Some(reference) = node["$ref"].as_str() else { return Ok(node) };
    let mut at = document;
    for key in reference.trim_start_matches("#/").split('/') {
        at = at.get(key).with_context(|| format!("{reference} leads nowhere"))?;
    }
    Ok(at)
}

fn names(node: &Value) -> Vec<&str> {
    node.as_sequence().into_iter().flatten().filter_map(Value::as_str).collect()
}

fn code(names: &[&str]) -> String {
    names.iter().map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", ")
}

fn describe(out: &mut String, document: &Value, operation: &Operation<'_>) -> Result<()> {
    let Operation { method, path, node, item } = operation;
    write!(out, "\n### `{} {path}`\n\n{}.", method.to_uppercase(), text(node, "summary")?)?;
    if let Some(more) = node["description"].as_str() {
        write!(out, " {more}")?;
    }
    let methods: Vec<String> = names(&node["x-methods"]).iter().map(|method| method.to_uppercase()).collect();
    if !methods.is_empty() {
        write!(out, " {} does the same.", code(&methods.iter().map(String::as_str).collect::<Vec<_>>()))?;
    }
    if node["x-form"].as_bool() == Some(true) {
        out.push_str(" `POST` takes the parameters as a form, too.");
    }
    let same = names(&item["x-paths"]);
    if !same.is_empty() {
        write!(out, " Also at {}.", code(&same))?;
    }
    let roles = names(&node["x-roles"]);
    if !roles.is_empty() {
        write!(out, " Answered by {}.", code(&roles))?;
    }
    match text(item, "x-needs")? {
        "none" => out.push_str(" Needs no login."),
        "login" => out.push_str(" Open to every user."),
        "ruler" => out.push_str(" Open to no user."),
        "metrics" => out.push_str(" Users need `metrics` or `operate`."),
        "rules" if item.get("get") == Some(node) => out.push_str(" Users need `read_rules` or `rules`."),
        right => write!(out, " Users need `{right}`.")?,
    }
    out.push('\n');
    parameters(out, document, operation)?;
    out.push_str("\n| Status | Meaning |\n|---|---|\n");
    for (status, response) in node["responses"].as_mapping().context("no responses")? {
        let status = status.as_str().context("a status is a text")?;
        writeln!(out, "| {status} | {} |", text(resolved(document, response)?, "description")?)?;
    }
    for example in Example::all(operation)? {
        write!(out, "\n```bash\n{}\n```\n", example.command())?;
    }
    Ok(())
}

fn parameters(out: &mut String, document: &Value, operation: &Operation<'_>) -> Result<()> {
    let mut rows = String::new();
    for parameter in operation.parameters(document)? {
        let needed = if parameter["required"].as_bool() == Some(true) { ", required" } else { "" };
        writeln!(rows, "| `{}`{needed} | {} |", text(parameter, "name")?, text(parameter, "description")?)?;
    }
    for (name, schema) in form(operation.node) {
        writeln!(rows, "| `{name}`, in a form | {} |", schema["description"].as_str().unwrap_or_default())?;
    }
    if !rows.is_empty() {
        write!(out, "\n| Parameter | Meaning |\n|---|---|\n{rows}")?;
    }
    Ok(())
}

/// Returns the fields of a form-encoded request body.
fn form(node: &Value) -> Vec<(&str, &Value)> {
    let fields = &node["requestBody"]["content"]["application/x-www-form-urlencoded"]["schema"]["properties"];
    fields.as_mapping().into_iter().flatten().filter_map(|(name, schema)| Some((name.as_str()?, schema))).collect()
}
