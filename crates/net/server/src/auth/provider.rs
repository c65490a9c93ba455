//! JWT verification: refreshes the identity provider's keys and caches verified tokens.

use std::{sync::Arc, time::Duration};

use arc_swap::ArcSwapOption;
use skald_access::{
    TokenHash, User,
    jwt::{self, JwtError, Keys},
};
use skald_config::JwtConfig;
use skald_runtime::{Clock, blocking};
use tokio::{
    sync::{Mutex, Semaphore},
    time::{Instant, sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use super::{
    denial::Denial,
    recent::Recent,
    source::{FILE_PERIOD, JWKS_FILE, Loaded, Source},
};

/// Interval between fetches of the keys. A revoked key stays trusted for up to this long.
const URL_PERIOD: Duration = Duration::from_secs(300);

/// Minimum interval between fetches caused by tokens, since any client can send a token with an unknown key.
const FETCH_INTERVAL_MIN: Duration = Duration::from_secs(5);

/// Limit on concurrent signature checks, and the timeout for waiting for one.
const CHECKS_MAX: usize = 1;
const QUEUE_TIMEOUT: Duration = Duration::from_secs(8);

pub(super) struct Provider {
    rules: jwt::Provider,
    /// `None` until the first successful fetch.
    current: ArcSwapOption<KeySet>,
    /// The source of the keys, and the time of the last reload caused by a token.
    source: Mutex<(Source, Option<Instant>)>,
    checks: Arc<Semaphore>,
    clock: Clock,
}

/// A key set with its cache of verified tokens. Replacing the keys discards the cache.
struct KeySet {
    keys: Keys,
    /// The user of each token, and its expiry in seconds since the epoch.
    verified: Recent<(Arc<User>, f64)>,
}

impl Provider {
    /// Returns `None` if no issuer is configured. An unreachable provider does not prevent startup.
    pub(super) async fn start(
        config: &JwtConfig,
        loaded: &Loaded,
        shutdown: CancellationToken,
    ) -> Result<Option<Arc<Self>>, String> {
        if config.issuer.is_empty() {
            return Ok(None);
        }
        let JwtConfig {
            issuer,
            audience,
            jwks_file,
            jwks_url,
            name_claim,
            tenants_claim,
            rights_claim,
            selectors_claim,
        } = config.clone();
        let (source, keys, period) = if jwks_url.is_empty() {
            let mut file = Source::file(JWKS_FILE, &jwks_file, loaded);
            let keys = file.load(Keys::parse).await?;
            (file, Some(keys), FILE_PERIOD)
        } else {
            (Source::url(&jwks_url, loaded)?, None, URL_PERIOD)
        };
        let provider = Arc::new(Self {
            rules: jwt::Provider { issuer, audience, name_claim, tenants_claim, rights_claim, selectors_claim },
            current: ArcSwapOption::new(keys.map(KeySet::new)),
            source: Mutex::new((source, None)),
            checks: Arc::new(Semaphore::new(CHECKS_MAX)),
            clock: Clock::system(),
        });
        let this = Arc::clone(&provider);
        tokio::spawn(shutdown.run_until_cancelled_owned(async move {
            loop {
                this.reload(&mut this.source.lock().await.0).await;
                sleep(period).await;
            }
        }));
        Ok(Some(provider))
    }

    async fn reload(&self, source: &mut Source) {
        if let Some(keys) = source.reload(Keys::parse).await {
            self.current.store(Some(KeySet::new(keys)));
        }
    }

    /// Returns the user of `token`.
    pub(super) async fn user(self: &Arc<Self>, token: &str) -> Result<Arc<User>, Denial> {
        match self.check(token).await {
            Err(Denial::NoKeys | Denial::Jwt(JwtError::UnknownKey)) => {
                timeout(QUEUE_TIMEOUT, self.refresh_keys()).await.map_err(|_| Denial::Busy)?;
                self.check(token).await
            }
            outcome => outcome,
        }
    }

    /// Reloads the keys, unless that happened recently. Tokens that arrive during a fetch wait for it.
    async fn refresh_keys(self: &Arc<Self>) {
        let mut guard = self.source.lock().await;
        let (source, last_refresh) = &mut *guard;
        if last_refresh.is_none_or(|at| at.elapsed() >= FETCH_INTERVAL_MIN) {
            // Set before and after, because the client may disconnect, or the fetch may outlast the pause.
            *last_refresh = Some(Instant::now());
            self.reload(source).await;
            *last_refresh = Some(Instant::now());
        }
    }

    async fn check(self: &Arc<Self>, token: &str) -> Result<Arc<User>, Denial> {
        let current = self.current.load_full().ok_or(Denial::NoKeys)?;
        let (TokenHash(hash), now_secs) = (TokenHash::of(token.as_bytes()), self.clock.now_ns() as f64 / 1e9);
        if let Some((user, until_secs)) = current.verified.get(&hash) {
            return if now_secs < until_secs { Ok(user) } else { Err(Denial::Jwt(JwtError::Expired)) };
        }
        let permit =
            timeout(QUEUE_TIMEOUT, Arc::clone(&self.checks).acquire_owned()).await.map_err(|_| Denial::Busy)?;
        let (this, token) = (Arc::clone(self), token.to_owned());
        let check = move || {
            let _permit = permit;
            let verified = this.rules.verify(&current.keys, &token, now_secs).map_err(Denial::Jwt)?;
            let user = Arc::new(verified.user);
            current.verified.put(hash, (Arc::clone(&user), verified.until_secs));
            Ok(user)
        };
        blocking(check).await.unwrap_or(Err(Denial::Busy))
    }
}

impl KeySet {
    fn new(keys: Keys) -> Arc<Self> {
        Arc::new(Self { keys, verified: Recent::default() })
    }
}
