//! The value of `--server`.

use std::{path::PathBuf, str::FromStr};

use anyhow::{Context, Error, Result, bail, ensure};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Product {
    Skald,
    Loki,
    VictoriaLogs,
}

/// The URLs, processes and files of a server or cluster.
#[derive(Clone, Debug)]
pub(super) struct Address {
    pub(super) product: Product,
    pub(super) name: String,
    pub(super) url: String,
    /// The URL for pushes, if it differs.
    pub(super) push: Option<String>,
    pub(super) pids: Vec<u32>,
    pub(super) data: Option<PathBuf>,
}

impl FromStr for Address {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self> {
        let mut parts = text.split(',');
        let product = match parts.next() {
            Some("skald") => Product::Skald,
            Some("loki") => Product::Loki,
            Some("victorialogs") => Product::VictoriaLogs,
            _ => bail!("a server begins with skald, loki or victorialogs"),
        };
        let name = format!("{product:?}");
        let mut address = Self { product, name, url: String::new(), push: None, pids: Vec::new(), data: None };
        for part in parts {
            match part.split_once('=') {
                Some(("name", name)) => address.name = name.to_owned(),
                Some(("url", url)) => address.url = url.trim_end_matches('/').to_owned(),
                Some(("push", url)) => address.push = Some(url.trim_end_matches('/').to_owned()),
                Some(("data", directory)) => address.data = Some(directory.into()),
                Some(("pids", pids)) => {
                    let pids = pids.split_whitespace().map(str::parse);
                    address.pids = pids.collect::<Result<_, _>>().context("pids are numbers, separated by spaces")?;
                }
                _ => bail!("`{part}` does not set name, url, push, pids or data"),
            }
        }
        ensure!(!address.url.is_empty() && !address.pids.is_empty(), "a server needs url and pids");
        Ok(address)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_a_cluster() {
        let address: Address = "loki,url=http://a/,push=http://b,pids=1 2".parse().unwrap();
        assert_eq!(address.name, "Loki");
        assert_eq!(address.url, "http://a");
        assert_eq!(address.push.as_deref(), Some("http://b"));
        assert_eq!(address.pids, [1, 2]);
    }

    #[test]
    fn explains_mistakes() {
        let cases = [
            ("url=http://a,pids=1", "begins with"),
            ("skald,url=http://a,pids=", "needs url and pids"),
            ("skald,url=http://a,pids=x", "numbers"),
            ("skald,url=http://a,pids=1,2", "`2` does not set"),
        ];
        for (text, message) in cases {
            assert!(text.parse::<Address>().unwrap_err().to_string().contains(message), "{text}");
        }
    }
}
