//! Access control: users, their rights, and the label matchers that restrict their streams.
//!
//! - [`Users`]: the users file. [`PasswordHash`] and [`TokenHash`] are the secrets in it.
//! - [`jwt`]: users authenticated by an identity provider.
//! - [`Need`]: the right that each route requires. [`User::authorize`] authorizes a request.
//! - [`Bound`]: the matchers that become part of every selector of a user.
//! - [`Browser`]: detection of cross-site requests.
//!
//! Files, HTTP, threads and the clock are in `skald-server`; time and random bytes come in as arguments.

mod bound;
mod browser;
mod file;
pub mod jwt;
mod rights;
mod routes;
mod secret;
mod user;

pub use bound::Bound;
pub use browser::{ACTING_ON_GET, Browser};
pub use file::{Entry, Users};
pub use rights::Right;
pub use routes::{Need, ROUTES};
pub use secret::{Digest, Fingerprints, PASSWORD_BYTES_MAX, PasswordHash, TokenHash, new_token};
pub use user::{ANY_TENANT, AccessError, User};
