//! JWT verification: refreshes the identity provider's keys and caches verified tokens.

use std::{sync::Arc, time::Duration};

use arc_swap::ArcSwapOption;
use skald_access::{
    TokenHash,
    jwt::{self, JwtError, Keys, Verified},
};
use skald_config::JwtConfig;
use skald_runtime::{Clock, blocking, restarting};
use skald_tls::Reloader;
use tokio::{
    sync::{Mutex, Notify, Semaphore},
    time::{Instant, sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use super::{
    denial::Denial,
    recent::Recent,
    source::{JWKS_FILE, Loaded, Source},
};

/// Interval between fetches of the keys. A revoked key stays trusted for up to this long.
const URL_PERIOD: Duration = Duration::from_mins(1);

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
    verified: Recent<Arc<Verified>>,
}

impl Provider {
    /// Returns `None` if no issuer is configured. An unreachable provider does not prevent startup.
    pub(super) async fn start(
        config: &JwtConfig,
        loaded: &Loaded,
        reloader: &Reloader,
        shutdown: CancellationToken,
    ) -> Result<Option<Arc<Self>>, String> {
        if config.issuer.is_empty() {
            return Ok(None);
        }
        let (source, keys) = if config.jwks_url.is_empty() {
            let mut file = Source::file(JWKS_FILE, &config.jwks_file, loaded);
            let keys = file.load(Keys::parse).await?;
            (file, Some(keys))
        } else {
            (Source::url(config, loaded).await?, None)
        };
        let changes = source.changes(reloader)?;
        let provider = Arc::new(Self {
            rules: rules(config.clone()),
            current: ArcSwapOption::new(keys.map(KeySet::new)),
            source: Mutex::new((source, None)),
            checks: Arc::new(Semaphore::new(CHECKS_MAX)),
            clock: Clock::system(),
        });
        let state = (Arc::clone(&provider), changes);
        let reloading =
            restarting("signing keys", state, |(this, changes)| Box::pin(this.follow_keys(changes.as_deref())));
        tokio::spawn(shutdown.run_until_cancelled_owned(reloading));
        Ok(Some(provider))
    }

    /// Reloads the keys at the `changes` of their file, or regularly from their URL.
    async fn follow_keys(&self, changes: Option<&Notify>) {
        loop {
            self.reload(&mut self.source.lock().await.0).await;
            match changes {
                Some(changes) => changes.notified().await,
                None => sleep(URL_PERIOD).await,
            }
        }
    }

    async fn reload(&self, source: &mut Source) {
        if let Some(keys) = source.reload(Keys::parse).await {
            self.current.store(Some(KeySet::new(keys)));
        }
    }

    /// Whether a token has neither expired nor lost its key.
    pub(super) fn still_trusts(&self, token: &Verified) -> bool {
        self.current.load_full().is_some_and(|current| token.recheck(&current.keys, self.now_secs()).is_ok())
    }

    fn now_secs(&self) -> f64 {
        self.clock.now_ns() as f64 / 1e9
    }

    /// Verifies `token`, with fresh keys if it needs them.
    pub(super) async fn verify(self: &Arc<Self>, token: &str) -> Result<Arc<Verified>, Denial> {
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

    async fn check(self: &Arc<Self>, token: &str) -> Result<Arc<Verified>, Denial> {
        let current = self.current.load_full().ok_or(Denial::NoKeys)?;
        let TokenHash(hash) = TokenHash::of(token.as_bytes());
        let now_secs = self.now_secs();
        if let Some(verified) = current.verified.get(&hash) {
            verified.recheck(&current.keys, now_secs).map_err(Denial::Jwt)?;
            return Ok(verified);
        }
        let permit =
            timeout(QUEUE_TIMEOUT, Arc::clone(&self.checks).acquire_owned()).await.map_err(|_| Denial::Busy)?;
        let (this, token) = (Arc::clone(self), token.to_owned());
        let check = move || {
            let _permit = permit;
            let verified = Arc::new(this.rules.verify(&current.keys, &token, now_secs).map_err(Denial::Jwt)?);
            current.verified.put(hash, Arc::clone(&verified));
            Ok(verified)
        };
        blocking(check).await.unwrap_or(Err(Denial::Busy))
    }
}

fn rules(config: JwtConfig) -> jwt::Provider {
    jwt::Provider {
        issuer: config.issuer,
        audiences: config.audience.as_slice().to_vec(),
        client_id_as_audience: config.client_id_as_audience,
        authorized_parties: config.authorized_party.as_slice().to_vec(),
        name_claim: config.name_claim,
        groups_claim: config.groups_claim,
        tenants_claim: config.tenants_claim,
        rights_claim: config.rights_claim,
        require_rights_prefix: config.require_rights_prefix,
        selectors_claim: config.selectors_claim,
    }
}

impl KeySet {
    fn new(keys: Keys) -> Arc<Self> {
        if keys.is_empty() {
            tracing::warn!("auth.jwt has no key for signatures of RSA, P-256, P-384 or Ed25519: all JWTs are refused");
        }
        Arc::new(Self { keys, verified: Recent::default() })
    }
}
