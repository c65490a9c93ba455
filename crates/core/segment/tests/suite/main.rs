//! The segment format from outside: rows in, bytes, the same rows out; damage, hostile bytes, order, golden bytes.
#![allow(clippy::unwrap_used)] // a panic is how a test fails

mod damage;
mod fields;
mod filters;
mod golden;
mod histogram;
mod order;
mod round_trip;
mod support;
mod values;
