//! The search page as people use it: in a browser, with a server of its own.

mod files;
mod finding;
mod following;
mod looking;
mod numbers;
mod trouble;
mod users;
