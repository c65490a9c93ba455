//! The reasons for rejecting a token.

/// Reason for rejecting a token. It never quotes the token.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JwtError {
    /// The token cannot be decoded.
    #[error("the token is not valid")]
    Malformed,
    /// No key has its id and algorithm; the provider may have a new one.
    #[error("the token is signed with a key that is not among those of auth.jwt")]
    UnknownKey,
    /// The signature does not verify.
    #[error("the signature of the token is wrong")]
    Signature,
    /// `exp` has passed.
    #[error("the token has expired")]
    Expired,
    /// The signature is valid, but the header or the claims are not acceptable.
    #[error("the token is rejected: {0}")]
    Claims(String),
}
