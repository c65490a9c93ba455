//! Requests that the documentation shows and the tests send.

use anyhow::{Context, Result, ensure};
use yaml_serde::Value;

use super::Operation;

/// Placeholder in a body for the current time, in nanoseconds since the epoch.
const NOW: &str = "NOW";

/// A request and its expected status.
#[derive(Debug)]
pub struct Example<'a> {
    /// The lowercase method, such as `get`.
    pub method: &'a str,
    /// The path, without placeholders.
    pub path: &'a str,
    /// Names and values of parameters in the URL.
    pub params: Vec<(&'a str, &'a str)>,
    /// The content type and the body, which may contain [`NOW`].
    pub body: Option<(&'a str, &'a str)>,
    /// The expected response status.
    pub status: u16,
}

impl<'a> Example<'a> {
    /// The examples of an operation.
    ///
    /// # Errors
    /// If an example is incomplete, or expects a status that the operation does not list.
    pub fn all(operation: &Operation<'a>) -> Result<Vec<Self>> {
        let examples = operation.node["x-examples"].as_sequence();
        examples.into_iter().flatten().map(|example| Self::read(operation, example)).collect()
    }

    fn read(operation: &Operation<'a>, example: &'a Value) -> Result<Self> {
        let path = example["path"].as_str().unwrap_or(operation.path);
        ensure!(!path.contains('{'), "an example must say its path");
        let params = example["params"].as_mapping().into_iter().flatten();
        let params = params.filter_map(|(name, value)| Some((name.as_str()?, value.as_str()?))).collect();
        let status = example["status"].as_u64().context("an example must say its status")?;
        let known = operation.node["responses"].get(status.to_string().as_str()).is_some();
        ensure!(known, "the example is answered with {status}, which is not among the statuses");
        let body = example["type"].as_str().zip(example["body"].as_str());
        Ok(Self { method: operation.method, path, params, body, status: u16::try_from(status)? })
    }

    /// Returns the content type and the body, with `now_ns` as the current time.
    pub fn body_at(&self, now_ns: i64) -> Option<(&'a str, String)> {
        self.body.map(|(kind, body)| (kind, body.replace(NOW, &now_ns.to_string())))
    }

    /// Formats the request as a curl command.
    pub fn command(&self) -> String {
        let mut command = "curl".to_owned();
        match (self.method, self.params.is_empty()) {
            ("get", false) => command.push_str(" -G"),
            ("get", true) => {}
            (method, _) if self.body.is_none() || method != "post" => {
                command.push_str(&format!(" -X {}", method.to_uppercase()));
            }
            _ => {}
        }
        command.push_str(&format!(" http://127.0.0.1:3100{}", self.path));
        for (name, value) in &self.params {
            command.push_str(&format!(" \\\n  --data-urlencode {}", quoted(&format!("{name}={value}"))));
        }
        if let Some((kind, body)) = self.body {
            if kind != "application/x-www-form-urlencoded" {
                command.push_str(&format!(" -H 'Content-Type: {kind}'"));
            }
            let body = quoted(body).replace(NOW, "'$(date +%s%N)'");
            command.push_str(&format!(" \\\n  --data-raw {body}"));
        }
        command
    }
}

/// Quotes `text` as one shell word.
fn quoted(text: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "=_-./:".contains(c);
    if text.chars().all(plain) { text.to_owned() } else { format!("'{}'", text.replace('\'', r"'\''")) }
}

#[cfg(test)]
mod tests {
    use super::{Example, quoted};

    #[test]
    fn commands_can_be_pasted() {
        let get = Example {
            method: "get",
            path: "/q",
            params: vec![("query", "{a=\"b\"}"), ("since", "1h")],
            body: None,
            status: 200,
        };
        assert_eq!(
            get.command(),
            "curl -G http://127.0.0.1:3100/q \\\n  --data-urlencode 'query={a=\"b\"}' \\\n  --data-urlencode since=1h"
        );
        let post = Example { method: "post", params: Vec::new(), body: Some(("text/x", "at NOW")), ..get };
        assert_eq!(
            post.command(),
            "curl http://127.0.0.1:3100/q -H 'Content-Type: text/x' \\\n  --data-raw 'at '$(date +%s%N)''"
        );
        assert_eq!(post.body_at(5), Some(("text/x", "at 5".to_owned())));
        assert_eq!(quoted("it's"), r"'it'\''s'");
    }
}
