//! Name lookups that connections share. A cold query opens hundreds at once, which would overrun a cluster's resolver.

use std::collections::HashMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use parking_lot::Mutex;
use rand::seq::SliceRandom;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use tokio::time::Instant;

/// Time from the start of a lookup for which it is shared. S3's addresses are valid for five seconds.
pub(crate) const SHARED_FOR: Duration = Duration::from_secs(3);

type Lookup = BoxFuture<'static, Result<Vec<SocketAddr>, Arc<io::Error>>>;

/// The resolver of one HTTP client.
pub(crate) struct Resolver {
    look_up: Box<dyn Fn(String) -> Lookup + Send + Sync>,
    /// Recent lookups with their starts, by name.
    recent: Mutex<HashMap<String, (Instant, Shared<Lookup>)>>,
}

impl Resolver {
    pub(crate) fn system() -> Self {
        Self { look_up: Box::new(|name| ask_system(name).boxed()), recent: Mutex::default() }
    }
}

async fn ask_system(name: String) -> Result<Vec<SocketAddr>, Arc<io::Error>> {
    let found: Vec<_> = tokio::net::lookup_host((name, 0)).await?.collect();
    if found.is_empty() {
        return Err(io::Error::new(io::ErrorKind::NotFound, "the name has no address").into());
    }
    Ok(found)
}

impl Resolve for Resolver {
    fn resolve(&self, name: Name) -> Resolving {
        let mut recent = self.recent.lock();
        recent
            .retain(|_, (began_at, lookup)| began_at.elapsed() < SHARED_FOR && lookup.peek().is_none_or(Result::is_ok));
        let begin = |name: &String| (Instant::now(), (self.look_up)(name.clone()).shared());
        let (_, lookup) = recent.entry(name.as_str().to_owned()).or_insert_with_key(begin).clone();
        Box::pin(async move {
            let mut found = lookup.await?;
            // The system sorts them, which would send all connections to one of a service's hundreds of servers.
            found.shuffle(&mut rand::rng());
            Ok(Box::new(found.into_iter()) as Addrs)
        })
    }
}

#[cfg(test)]
mod tests {
    use futures::future::{join_all, ready};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn lookups_are_shared_until_they_fail_or_age() {
        let asked = Arc::new(Mutex::new(Vec::new()));
        let log = asked.clone();
        let look_up = move |name: String| {
            log.lock().push(name.clone());
            let found = (name == "good").then(|| vec![([127, 0, 0, 1], 0).into()]);
            ready(found.ok_or_else(|| io::Error::other("unknown").into())).boxed()
        };
        let resolver = Resolver { look_up: Box::new(look_up), recent: Mutex::default() };
        for (pause_seconds, name) in [(0, "good"), (0, "bad"), (1, "good"), (0, "bad"), (2, "good")] {
            tokio::time::sleep(Duration::from_secs(pause_seconds)).await;
            let results = join_all((0..20).map(|_| resolver.resolve(name.parse().unwrap()))).await;
            assert!(results.iter().all(|result| result.is_ok() == (name == "good")));
        }
        assert_eq!(*asked.lock(), ["good", "bad", "bad", "good"]);
    }
}
