//! Support code for the web UI tests: a browser and a server for each test.
//!
//! - [`Browser`]: Chromium, controlled through WebDriver.
//! - [`Skald`]: the all-in-one binary on a loopback address.
//! - [`tools`]: the type checker and the linter of the page's files, and Grafana's grammar.

mod browser;
mod page;
mod server;
pub mod tools;

pub use browser::{Browser, Key};
pub use server::{Skald, now};

/// Creates an HTTP client.
pub fn client() -> reqwest::Client {
    skald_testkit::http_client().build().expect("a client with default settings")
}
