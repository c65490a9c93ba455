//! Access control: users, their rights, and the labels that bound what they see.
//!
//! - [`Users`]: the users file. [`PasswordHash`] and [`TokenHash`] are the secrets in it.
//! - [`jwt`]: users that an identity provider vouches for.
//! - [`Need`]: the right that each route asks for. [`User::reach`] decides on a request.
//! - [`Bound`]: the matchers that become part of every selector of a user.
//! - [`Browser`]: requests that another site makes a browser send.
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
pub use user::{ANY_TENANT, Refusal, User};
