//! Access control: users, their rights, and the label matchers that restrict their streams.
//!
//! - [`Users`]: the users file. [`PasswordHash`] and [`TokenHash`] are the secrets in it.
//! - [`jwt`]: tokens of an identity provider. [`Users::with_identity`] adds the file's entries to their claims.
//! - [`Requirement`]: the right that each route requires. [`User::authorize`] authorizes a request.
//! - [`Bound`]: the matchers that become part of every selector of a user.
//! - [`Excerpt`]: bounded values for the audit log.
//! - [`Browser`]: detection of cross-site requests and DNS rebinding.
//!
//! Files, HTTP, threads and the clock are in `skald-server`; time and random bytes come in as arguments.

mod bound;
mod browser;
mod entry;
mod excerpt;
mod file;
mod identity;
pub mod jwt;
mod rights;
mod role;
mod routes;
mod secret;
mod selectors;
mod user;

pub use bound::Bound;
pub use browser::{ACTING_ON_GET, Browser};
pub use entry::{Entry, Holder};
pub use excerpt::Excerpt;
pub use file::Users;
pub use identity::Identity;
pub use rights::Right;
pub use routes::{ROUTES, Requirement};
pub use secret::{Digest, Fingerprints, PASSWORD_BYTES_MAX, PasswordHash, TokenHash, new_token};
pub use selectors::ANY_TENANT;
pub use user::{AccessError, User};
