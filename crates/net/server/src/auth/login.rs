//! Authentication of a request by its headers.

use std::{
    net::IpAddr,
    sync::{Arc, OnceLock},
    time::Duration,
};

use arc_swap::ArcSwap;
use axum::response::{IntoResponse, Response};
use base64::{Engine, engine::general_purpose::STANDARD};
use http::{HeaderMap, HeaderName, HeaderValue, header};
use parking_lot::Mutex;
use prometheus_client::metrics::{counter::Counter, family::Family};
use skald_access::{
    Digest, PasswordHash, TokenHash, User, Users,
    jwt::{self, JwtError, Verified},
    new_token,
};
use skald_config::AuthConfig;
use skald_runtime::restarting;
use skald_tls::Reloader;
use tokio::{
    sync::Notify,
    time::{Instant, sleep},
};
use tokio_util::sync::CancellationToken;

use super::{
    denial::Denial,
    passwords::Passwords,
    provider::Provider,
    source::{Loaded, Source, USERS_FILE},
};
use crate::telemetry::{MetricRegistry, Metrics, logging::AUDIT_TARGET};

/// Header that carries a [`RulerToken`]. `Authorization` stays free for proxies in front of the frontends.
pub const RULER_TOKEN: &str = "x-skald-ruler-token";

/// Delay of the response to wrong credentials. It slows down clients that retry immediately.
const FAILURE_DELAY: Duration = Duration::from_millis(250);

/// At most one failed login is logged per period. The metric counts all of them.
const LOG_PERIOD: Duration = Duration::from_secs(1);

/// Recognises the requests of the cluster's rulers. The default knows no ruler.
#[derive(Clone, Default)]
pub struct Rulers(Option<IsRuler>);

type IsRuler = Arc<dyn Fn(&Digest) -> bool + Send + Sync>;

impl Rulers {
    /// The rulers whose [`RulerToken::hash`] satisfies `is_valid`.
    pub fn new(is_valid: impl Fn(&Digest) -> bool + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(is_valid)))
    }

    /// True if `headers` have the token of one of them.
    pub fn have_sent(&self, headers: &HeaderMap) -> bool {
        let Some((token, is_valid)) = headers.get(RULER_TOKEN).zip(self.0.as_ref()) else { return false };
        is_valid(&TokenHash::of(token.as_bytes()).0)
    }
}

/// A ruler's credential for frontends and other rulers.
///
/// It is generated at startup, and its hash is published in the ruler's ring record. So it needs no configuration, and
/// is as trustworthy as gossip.
pub struct RulerToken {
    /// The value of [`RULER_TOKEN`].
    pub header: HeaderValue,
    /// Hash of the token, for the ring.
    pub hash: Digest,
}

impl RulerToken {
    /// Generates a token.
    pub fn random() -> Self {
        let token = new_token(rand::random());
        let mut header = HeaderValue::from_str(&token).expect("a token is ASCII");
        header.set_sensitive(true);
        Self { header, hash: TokenHash::of(token.as_bytes()).0 }
    }
}

/// An authenticated user.
pub(super) struct Login {
    pub(super) user: Arc<User>,
    proof: Proof,
}

/// The credential of a login, in a form that is cheap to check again.
enum Proof {
    Ruler,
    Token(TokenHash),
    Password(PasswordHash),
    Jwt(Arc<Verified>),
}

impl Login {
    /// Whether it is a ruler of this cluster. Another user may have the same name.
    pub(super) fn is_ruler(&self) -> bool {
        matches!(self.proof, Proof::Ruler)
    }

    /// The kind of credential, which tells users of the same name apart in the audit log.
    pub(super) fn kind(&self) -> &'static str {
        match self.proof {
            Proof::Ruler => "ruler",
            Proof::Token(_) => "token",
            Proof::Password(_) => "password",
            Proof::Jwt(_) => "jwt",
        }
    }
}

/// Authenticates users and rulers.
pub struct Logins {
    users: ArcSwap<Users>,
    passwords: Arc<Passwords>,
    provider: Option<Arc<Provider>>,
    /// `auth.jwt.token_header`
    token_header: Option<HeaderName>,
    ruler: Arc<User>,
    rulers: OnceLock<Rulers>,
    failures: Family<[(&'static str, &'static str); 1], Counter>,
    last_logged: Mutex<Option<Instant>>,
}

impl Logins {
    /// Loads the configured users and keys, and reloads them until `shutdown`. Returns `None` if there are no users.
    ///
    /// # Errors
    /// If a file cannot be used. The process must not start with the wrong set of users.
    pub(crate) async fn start(
        config: &AuthConfig,
        metrics: &Metrics,
        reloader: &Reloader,
        shutdown: CancellationToken,
    ) -> Result<Option<Arc<Self>>, String> {
        if !config.has_users() {
            return Ok(None);
        }
        let (failures, loaded): (_, Loaded) = metrics.register(|registry| {
            (
                registry.metric("skald_auth_failures", "Requests refused for invalid credentials or permissions"),
                registry.metric("skald_auth_last_reload_successful", "1 while the users or keys last read were valid"),
            )
        });
        let logins = Arc::new(Self {
            users: ArcSwap::default(),
            passwords: Arc::default(),
            provider: Provider::start(&config.jwt, &loaded, reloader, shutdown.clone()).await?,
            // `Authorization` is read anyway, and may also hold a password.
            token_header: config.jwt.token_header.parse().ok().filter(|name| *name != header::AUTHORIZATION),
            ruler: Arc::new(User::ruler()),
            rulers: OnceLock::new(),
            failures,
            last_logged: Mutex::default(),
        });
        if !config.users_file.as_os_str().is_empty() {
            let mut file = Source::file(USERS_FILE, &config.users_file, &loaded);
            logins.users.store(Arc::new(file.load(Users::parse).await?));
            let changes = file.changes(reloader)?.unwrap_or_default();
            let state = (Arc::clone(&logins), file, changes);
            let reloading =
                restarting("users file", state, |(logins, file, changes)| Box::pin(logins.follow_users(file, changes)));
            tokio::spawn(shutdown.run_until_cancelled_owned(reloading));
        }
        Ok(Some(logins))
    }

    async fn follow_users(&self, file: &mut Source, changes: &Notify) {
        loop {
            changes.notified().await;
            if let Some(users) = file.reload(Users::parse).await {
                self.users.store(Arc::new(users));
            }
        }
    }

    /// Accepts `rulers`.
    pub fn admit_rulers(&self, rulers: Rulers) {
        self.rulers.get_or_init(|| rulers);
    }

    /// Returns the user of an earlier login as it is now, or `None` if the credential is no longer valid.
    pub(super) fn current_user(&self, login: &Login) -> Option<Arc<User>> {
        let users = self.users.load_full();
        match &login.proof {
            Proof::Ruler => Some(Arc::clone(&self.ruler)),
            Proof::Token(hash) => users.with_token(hash).cloned(),
            Proof::Password(hash) => {
                let (user, current) = users.with_password(login.user.name())?;
                (current == hash).then(|| Arc::clone(user))
            }
            Proof::Jwt(token) if self.provider.as_ref()?.still_trusts(token) => {
                users.with_identity(&token.identity).ok().map(Arc::new)
            }
            Proof::Jwt(_) => None,
        }
    }

    /// Returns the user that `headers` authenticate.
    pub(super) async fn log_in(&self, headers: &HeaderMap, client: Option<IpAddr>) -> Result<Login, Denial> {
        if self.rulers.get().is_some_and(|rulers| rulers.have_sent(headers)) {
            return Ok(Login { user: Arc::clone(&self.ruler), proof: Proof::Ruler });
        }
        if let Some(value) = self.token_header.as_ref().and_then(|name| headers.get(name)).filter(|v| !v.is_empty()) {
            let text = value.to_str().map_err(|_| Denial::Token)?;
            let with_scheme = text.split_once(' ').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
            return self.bearer(with_scheme.map_or(text, |(_, token)| token).trim()).await;
        }
        let sent = headers.get(header::AUTHORIZATION).map(|value| value.to_str().ok()?.split_once(' '));
        match sent {
            None => Err(Denial::Missing),
            Some(Some((scheme, token))) if scheme.eq_ignore_ascii_case("bearer") => self.bearer(token.trim()).await,
            Some(Some((scheme, pair))) if scheme.eq_ignore_ascii_case("basic") => self.basic(pair.trim(), client).await,
            Some(_) => Err(Denial::Malformed),
        }
    }

    async fn bearer(&self, token: &str) -> Result<Login, Denial> {
        if let Some(login) = self.token_of_file(token.as_bytes()) {
            return Ok(login);
        }
        let provider = self.provider.as_ref().filter(|_| jwt::has_form(token)).ok_or(Denial::Token)?;
        let verified = provider.verify(token).await?;
        let user = self.users.load().with_identity(&verified.identity);
        let user = user.map_err(|reason| Denial::Jwt(JwtError::Claims(reason)))?;
        Ok(Login { user: Arc::new(user), proof: Proof::Jwt(verified) })
    }

    fn token_of_file(&self, token: &[u8]) -> Option<Login> {
        let hash = TokenHash::of(token);
        let user = self.users.load().with_token(&hash).cloned()?;
        Some(Login { user, proof: Proof::Token(hash) })
    }

    async fn basic(&self, encoded: &str, client: Option<IpAddr>) -> Result<Login, Denial> {
        let pair = STANDARD.decode(encoded).map_err(|_| Denial::Malformed)?;
        let colon = pair.iter().position(|byte| *byte == b':').ok_or(Denial::Malformed)?;
        let name = std::str::from_utf8(&pair[..colon]).map_err(|_| Denial::Malformed)?;
        let password = &pair[colon + 1..];
        // A token also works as its user's password, because browsers and some agents support only basic auth.
        if let Some(login) = self.token_of_file(password).filter(|login| login.user.name() == name) {
            return Ok(login);
        }
        let users = self.users.load_full();
        let user = self.passwords.user(&users, name, password, client).await?;
        let (_, hash) = users.with_password(name).ok_or(Denial::Password)?;
        Ok(Login { user, proof: Proof::Password(hash.clone()) })
    }

    /// Counts a rejected request.
    pub(super) fn count(&self, reason: &'static str) {
        self.failures.get_or_create(&[("reason", reason)]).inc();
    }

    /// Counts, logs and delays a failed login. The name is not logged, because people type passwords there by mistake.
    pub(crate) async fn deny(&self, denial: Denial, client: Option<IpAddr>) -> Response {
        self.count(denial.reason());
        // A browser's first request never has credentials.
        if denial != Denial::Missing {
            if self.may_log() {
                tracing::warn!(target: AUDIT_TARGET, client = client.map(tracing::field::display), error = %denial, "login failed");
            }
            // The credentials of a cross-site request are not looked at.
            if denial != Denial::CrossSite {
                sleep(FAILURE_DELAY).await;
            }
        }
        denial.into_response()
    }

    fn may_log(&self) -> bool {
        let mut last_logged = self.last_logged.lock();
        let is_due = last_logged.is_none_or(|at| at.elapsed() >= LOG_PERIOD);
        if is_due {
            *last_logged = Some(Instant::now());
        }
        is_due
    }
}
