//! The lines of a folder that a server has acknowledged but not stored.
//!
//! VictoriaLogs drops lines once a block has too many names of fields. Its answers about such logs must differ.

use std::{collections::BTreeMap, ops::Range};

use anyhow::{Result, ensure};

use super::{
    address::Product,
    answer::Answer,
    folder::{Folder, KIND},
    peer::Peer,
    suite::{Form, Text},
};

#[derive(Default)]
pub(super) struct Dropped {
    /// For each kind of logs, the servers that lack some of its lines.
    servers: BTreeMap<String, Vec<usize>>,
}

impl Dropped {
    /// Counts the lines in each server, and prints the missing ones. Fails unless the count is right in all other
    /// products than VictoriaLogs.
    pub(super) async fn count(peers: &[Peer], folder: &Folder, range: &Range<i64>) -> Result<Self> {
        let mut pushed: BTreeMap<&str, f64> = BTreeMap::new();
        for log in &folder.logs {
            *pushed.entry(&log.names.kind).or_default() += log.lines.len() as f64;
        }
        let text = Text {
            logql: format!(r#"sum by ({KIND}) (count_over_time({{{KIND}=~".+"}} [{}s]))"#, range.end - range.start),
            logsql: format!("* | stats by ({KIND}) count() value"),
        };
        let mut dropped = Self::default();
        for (index, peer) in peers.iter().enumerate() {
            let (product, name) = (peer.address.product, &peer.address.name);
            let answer = Answer::read(product, &Form::Instant, &peer.query(&text, &Form::Instant, range).await?)?;
            for (&kind, &lines) in &pushed {
                let stored = answer.value_of(KIND, kind);
                let servers = dropped.servers.entry(kind.to_owned()).or_default();
                if stored != lines {
                    let fault = format!("{name} has {stored} of the {lines} lines of {kind}");
                    ensure!(product == Product::VictoriaLogs && stored < lines, "{fault}");
                    println!("{fault}.\n");
                    servers.push(index);
                }
            }
        }
        Ok(dropped)
    }

    /// True if `server` lacks lines that a query of `group` may read. A group with a kind's name reads only that.
    pub(super) fn concerns(&self, server: usize, group: Option<&str>) -> bool {
        match group.and_then(|group| self.servers.get(group)) {
            Some(servers) => servers.contains(&server),
            None => self.servers.values().any(|servers| servers.contains(&server)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn concerns_only_the_server_and_the_queries_of_the_lines() {
        let dropped = Dropped { servers: [("db".to_owned(), vec![1]), ("web".to_owned(), vec![])].into() };
        let cases = [(1, Some("db"), true), (1, Some("all"), true), (1, None, true), (1, Some("web"), false)];
        for (server, group, concerns) in cases {
            assert_eq!(dropped.concerns(server, group), concerns, "{group:?}");
            assert!(!dropped.concerns(2, group) && !Dropped::default().concerns(server, group));
        }
    }
}
