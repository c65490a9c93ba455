//! Black-box tests of LogQL: worked cases in data files, and properties of generated queries and data.

#![cfg(test)]

mod additions;
mod budget;
mod cases;
mod columns;
mod compare;
mod counts;
mod hostile;
mod labels;
mod paths;
mod pushdown;
mod round_trip;
mod savings;
mod search;
mod shards;
mod worked_page;

/// The program's allocator for small blocks. These tests allocate many, for which the C library's is slower.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
