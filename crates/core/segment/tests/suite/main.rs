//! The segment format from outside: rows in, bytes, the same rows out; damage, hostile bytes, order, golden bytes.
#![cfg(test)]

mod damage;
mod fields;
mod filters;
mod golden;
mod histogram;
mod order;
mod round_trip;
mod support;
mod values;
