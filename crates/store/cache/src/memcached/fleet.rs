//! The current servers, and the placement of keys on them.
//!
//! Placement is by rendezvous hashing: a key belongs to the server with the highest hash of key and address. It does
//! not depend on the order of the addresses, and adding or removing a server moves only that server's keys. A server
//! that is down keeps its keys, so that all processes agree even if some cannot reach it.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::Arc,
    time::Duration,
};

use futures::future::join_all;
use parking_lot::{Mutex, RwLock};
use skald_runtime::restarting;
use tokio::time::{sleep, timeout};
use tokio_util::task::AbortOnDropHandle;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::{MemcachedConfig, MemcachedServer, server::Server};
use crate::{counters::Counters, health::reconnect_backoff};

/// Timeout for looking up one address.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct Fleet {
    config: Arc<MemcachedConfig>,
    counters: Arc<Counters>,
    members: RwLock<Vec<Member>>,
    /// The failure of the latest discovery, if any.
    lookup_error: Mutex<Option<String>>,
}

struct Member {
    seed: u64,
    server: Arc<Server>,
    _monitor: AbortOnDropHandle<()>,
}

impl Fleet {
    pub(super) fn new(config: MemcachedConfig, counters: Arc<Counters>) -> Self {
        Self { config: Arc::new(config), counters, members: RwLock::default(), lookup_error: Mutex::default() }
    }

    /// The server of `key`. `None` while there are no servers.
    pub(super) fn server_of(&self, key: &str) -> Option<Arc<Server>> {
        let members = self.members.read();
        let owner = owner(key, members.iter().map(|member| member.seed))?;
        Some(Arc::clone(&members[owner].server))
    }

    /// The servers of `keys`, each with the positions of its keys.
    pub(super) fn split<'a>(&self, keys: impl Iterator<Item = &'a str>) -> Vec<(Arc<Server>, Vec<usize>)> {
        let members = self.members.read();
        let mut shares: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
        for (position, key) in keys.enumerate() {
            if let Some(owner) = owner(key, members.iter().map(|member| member.seed)) {
                shares.entry(owner).or_default().push(position);
            }
        }
        shares.into_iter().map(|(owner, positions)| (Arc::clone(&members[owner].server), positions)).collect()
    }

    /// A failed lookup, or else the first server with a problem.
    pub(super) fn problem(&self) -> Option<String> {
        if let Some(error) = self.lookup_error.lock().clone() {
            return Some(error);
        }
        let members = self.members.read();
        let describe = |Member { server, .. }: &Member| Some(format!("{}: {}", server.address, server.health.text()?));
        let problems: Vec<String> = members.iter().filter_map(describe).collect();
        match problems.first() {
            Some(first) => Some(format!("{} of {} servers fail; {first}", problems.len(), members.len())),
            None => members.is_empty().then(|| "no server has been found yet".to_owned()),
        }
    }

    /// Looks up the addresses periodically. An address keeps its servers while its lookup fails.
    pub(super) async fn discover(self: Arc<Self>) {
        let addresses = &self.config.addresses;
        let mut found = vec![Vec::new(); addresses.len()];
        let mut backoff = reconnect_backoff();
        loop {
            let lookups: Vec<_> = addresses.iter().map(|address| self.look_up(address)).collect();
            let lookups = join_all(lookups).await;
            let mut failure = None;
            for ((address, servers), lookup) in addresses.iter().zip(&mut found).zip(lookups) {
                match lookup {
                    Ok(current) => *servers = current,
                    Err(error) => failure = Some(format!("{address} does not resolve: {error}")),
                }
            }
            self.set_servers(found.iter().flatten().cloned().collect());
            let previous = std::mem::replace(&mut *self.lookup_error.lock(), failure.clone());
            if let Some(error) = &failure {
                self.counters.connect_failed();
                if previous.is_none() {
                    tracing::warn!(
                        %error,
                        "the DNS lookup of the memcached servers failed; retrying, and using the last known servers, \
                         if any"
                    );
                }
            }
            // The servers may be starting at the same time as this process.
            let is_incomplete = found.iter().any(Vec::is_empty);
            sleep(if is_incomplete { backoff.next_delay() } else { self.config.discovery_interval }).await;
        }
    }

    async fn look_up(&self, address: &str) -> io::Result<Vec<MemcachedServer>> {
        timeout(LOOKUP_TIMEOUT, (self.config.discover)(address.to_owned())).await?
    }

    /// Replaces the servers. Those that remain keep their connections.
    fn set_servers(&self, mut addresses: BTreeSet<MemcachedServer>) {
        let mut members = self.members.write();
        members.retain(|member| addresses.remove(&member.server.address));
        members.extend(addresses.into_iter().map(|address| {
            let seed = seed(&address);
            let server = Arc::new(Server::new(address, Arc::clone(&self.config), Arc::clone(&self.counters)));
            let monitor = restarting("memcached monitor", Arc::clone(&server), |it| Box::pin(it.clone().monitor()));
            Member { seed, _monitor: AbortOnDropHandle::new(tokio::spawn(monitor)), server }
        }));
    }
}

fn seed(address: &MemcachedServer) -> u64 {
    xxh3_64(address.to_string().as_bytes())
}

/// The position in `seeds` of the server of `key`.
fn owner(key: &str, seeds: impl Iterator<Item = u64>) -> Option<usize> {
    let hash = xxh3_64(key.as_bytes()).to_le_bytes();
    seeds.enumerate().max_by_key(|(_, seed)| xxh3_64_with_seed(&hash, *seed)).map(|(position, _)| position)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_server_takes_an_even_share_and_no_other_key_moves() {
        const KEYS: usize = 10_000;
        let seeds: Vec<u64> = (0..8).map(|n| seed(&MemcachedServer { host: format!("m-{n}"), port: 11211 })).collect();
        for count in 2..=seeds.len() {
            let mut shares = vec![0_usize; count];
            for key in (0..KEYS).map(|n| format!("page/t/{n}")) {
                let [before, after] = [count - 1, count].map(|n| owner(&key, seeds[..n].iter().copied()).unwrap());
                assert!(after == before || after == count - 1, "{key} moved between old servers");
                assert_eq!(owner(&key, seeds[..count].iter().rev().copied()), Some(count - 1 - after), "{key}");
                shares[after] += 1;
            }
            assert!(shares.iter().all(|share| share.abs_diff(KEYS / count) < KEYS / count / 10), "{shares:?}");
        }
    }
}
