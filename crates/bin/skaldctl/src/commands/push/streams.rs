//! The labels of each file, and a link to the lines of all.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use reqwest::Url;
use skald_files::{Entry, LogFile};
use skald_logql::syntax::quote;
use skald_model::{Labels, SERVICE_NAME_LABEL};

const FILENAME: &str = "filename";
const HOSTNAME: &str = "hostname";

/// Labels from which a server takes the name of the service.
const SERVICE_LABELS: [&str; 5] = ["service", "app", "application", "app_name", "job"];

const SECOND_NS: i64 = 1_000_000_000;

/// Returns the name of the service that a server finds in `labels`.
pub(super) fn service(labels: &Labels) -> Option<&str> {
    [SERVICE_NAME_LABEL].iter().chain(&SERVICE_LABELS).find_map(|name| labels.get(name))
}

/// Returns the host on which a file was collected, if it lies in a sosreport: `sosreport-HOST-2026-03-01-abcdefg`, or in
/// older versions `sosreport-HOST-20260301120000`.
fn host_of_bundle(path: &Path) -> Option<&str> {
    let is_date = |text: &str| {
        let shape: String = text.chars().take(11).map(|c| if c.is_ascii_digit() { '0' } else { c }).collect();
        shape == "0000-00-00-" || shape == "00000000000"
    };
    path.parent()?.iter().rev().find_map(|folder| {
        let name = folder.to_str()?.strip_prefix("sosreport-")?;
        let (end, _) = name.rmatch_indices('-').find(|(at, _)| *at > 0 && is_date(&name[at + 1..]))?;
        Some(&name[..end])
    })
}

pub(super) struct Streams {
    given: Labels,
    hostname: String,
    /// The number of files with a stream of their own, and the longest path that leads to all of them.
    files: u64,
    common_path: PathBuf,
    /// The first and the last timestamp.
    times: Option<(i64, i64)>,
}

impl Streams {
    pub(super) fn new(given: Option<&Labels>) -> Self {
        let hostname = rustix::system::uname().nodename().to_string_lossy().into_owned();
        Self {
            given: given.cloned().unwrap_or_else(Labels::empty),
            hostname,
            files: 0,
            common_path: PathBuf::new(),
            times: None,
        }
    }

    /// Returns the labels of the next file. They do not depend on the folder by which it was found.
    pub(super) fn begin(&mut self, file: &LogFile) -> Labels {
        if file.is_verbatim {
            return self.given.clone();
        }
        let path = file.unrotated_path();
        if self.files == 0 {
            self.common_path.clone_from(&path);
        }
        while !path.starts_with(&self.common_path) && self.common_path.pop() {}
        self.files += 1;

        let hostname = host_of_bundle(&path).unwrap_or(&self.hostname);
        let (path, service) = (path.to_string_lossy(), file.service());
        let mut labels = BTreeMap::from([(FILENAME, &*path), (HOSTNAME, hostname)]);
        if SERVICE_LABELS.iter().all(|name| self.given.get(name).is_none()) {
            labels.insert(SERVICE_NAME_LABEL, &service);
        }
        labels.extend(self.given.iter());
        Labels::from_pairs(labels)
    }

    /// Widens the range of the link.
    pub(super) fn cover(&mut self, entries: &[Entry]) {
        for &Entry { timestamp, .. } in entries {
            let (first, last) = self.times.unwrap_or((timestamp, timestamp));
            self.times = Some((first.min(timestamp), last.max(timestamp)));
        }
    }

    pub(super) fn files(&self) -> u64 {
        self.files
    }

    /// Returns the address of the lines on the search `page`, unless all were verbatim.
    pub(super) fn link(&self, mut page: Url, tenant: Option<&str>) -> Option<Url> {
        let (first, last) = self.times?;
        if self.files == 0 {
            return None;
        }
        let below = regex::escape(&self.common_path.to_string_lossy()) + ".*";
        let query =
            if self.given.is_empty() { format!("{{{FILENAME}=~{}}}", quote(&below)) } else { self.given.to_string() };
        let [from, to] = [first / SECOND_NS, last / SECOND_NS + 1].map(|seconds| (seconds * 1000).to_string());
        page.query_pairs_mut().extend_pairs([("query", query), ("from", from), ("to", to)]);
        page.query_pairs_mut().extend_pairs(tenant.map(|tenant| ("tenant", tenant)));
        Some(page)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sosreport_names_its_host() {
        for (path, expect) in [
            ("/tmp/sosreport-web-1-2026-03-01-abcdefg/var/log/messages", Some("web-1")),
            ("/tmp/case.tar.xz/sosreport-db.example.org-20180301120000/var/log/messages", Some("db.example.org")),
            ("/tmp/sosreport-notes/messages", None),
            ("/var/log/sosreport-web-2026-03-01-abcdefg.log", None),
        ] {
            assert_eq!(host_of_bundle(Path::new(path)), expect, "{path}");
        }
    }
}
