//! Authentication failures and their responses.

use std::time::Duration;

use axum::response::{IntoResponse, Response};
use http::{HeaderValue, StatusCode, header};
use skald_access::jwt::JwtError;
use skald_model::ErrorCode;

use crate::api::ApiError;

/// Delay after which agents retry their batch.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Makes a browser prompt for a name and password.
const BASIC: &str = "Basic realm=\"Skald\", charset=\"UTF-8\"";
const BEARER: &str = "Bearer realm=\"Skald\", error=\"invalid_token\"";

/// The reason why authentication failed. No message quotes the credentials.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Denial {
    #[error("this server has users: log in with a name and password, or with a bearer token")]
    Missing,
    #[error("the header Authorization holds neither basic authentication nor a bearer token")]
    Malformed,
    #[error("wrong name or password")]
    Password,
    #[error("the token is not valid")]
    Token,
    #[error(transparent)]
    Jwt(JwtError),
    #[error(
        "a browser's request that another site may have caused is refused; use curl, or open a page that changes nothing by its address. \
         A proxy must forward Host with its port, or set X-Forwarded-Host"
    )]
    CrossSite,
    #[error("too many logins are being checked, try again")]
    Busy,
    #[error("the keys of auth.jwt.jwks_url have not been fetched yet, try again")]
    NoKeys,
}

impl Denial {
    /// The value of the metric's `reason` label.
    pub(super) fn reason(&self) -> &'static str {
        match self {
            Self::Missing => "missing",
            Self::Malformed => "malformed",
            Self::Password => "password",
            Self::Jwt(JwtError::Expired) => "expired",
            Self::Token | Self::Jwt(_) => "token",
            Self::CrossSite => "cross_site",
            Self::Busy => "busy",
            Self::NoKeys => "no_keys",
        }
    }
}

impl IntoResponse for Denial {
    fn into_response(self) -> Response {
        let text = self.to_string();
        let code = if self == Self::Missing { ErrorCode::LoginRequired } else { ErrorCode::Other };
        let challenge = match self {
            Self::Missing | Self::Malformed | Self::Password => BASIC,
            Self::Token | Self::Jwt(_) => BEARER,
            Self::CrossSite => return ApiError::push(StatusCode::FORBIDDEN, text).into_response(),
            Self::Busy => return ApiError::rate_limited(text, RETRY_AFTER).into_response(),
            Self::NoKeys => return ApiError::unavailable(text, RETRY_AFTER).into_response(),
        };
        let challenge = [(header::WWW_AUTHENTICATE, HeaderValue::from_static(challenge))];
        (challenge, ApiError::push(StatusCode::UNAUTHORIZED, text).with_code(code)).into_response()
    }
}
