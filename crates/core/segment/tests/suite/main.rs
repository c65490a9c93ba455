//! Tests of the public API: round trips, corruption, hostile bytes, ordering and golden bytes.
#![cfg(test)]

mod adoption;
mod damage;
mod fields;
mod filters;
mod full_text;
mod golden;
mod histogram;
mod lanes;
mod line_kinds;
mod many_keys;
mod order;
mod paths;
mod round_trip;
mod row_sums;
mod shapes;
mod sketches;
mod stored;
mod support;
mod values;
mod window_filters;
