//! Mutates the seeds of some targets at random. Unlike a fuzzer, this needs no special build.
#![cfg(test)]

use std::env;

use skald_effort::Random;
use skald_fuzz_corpus::{TARGETS, seeds};
use xxhash_rust::xxh3::xxh3_64;

/// Numbers at the limits of integer types and of the formats' fields.
const EDGES: [u64; 12] =
    [0, 1, 0x7f, 0x80, 0xff, 0xffff, 1 << 20, (1 << 31) - 1, (1 << 32) - 1, (1 << 63) - 1, 1 << 63, u64::MAX];

/// Text with a meaning in HTTP.
const HTTP_WORDS: [&str; 20] = [
    "\r",
    "\n",
    "\r\n",
    "\n\n",
    " ",
    "\t",
    ":",
    ";",
    "+",
    "/",
    "?",
    "#",
    "%",
    "\"",
    "0",
    "0000000000000000",
    "0\r\n\r\n",
    "content-length: 2\r\n",
    "transfer-encoding: chunked\r\n",
    "GET //x HTTP/1.1\r\n\r\n",
];

/// Applies one change. Most keep the length, because the formats locate their parts by offsets.
fn mutate(bytes: &mut Vec<u8>, random: &mut Random) {
    if bytes.is_empty() {
        return;
    }
    let (at, other) = (random.index(bytes.len()), random.index(bytes.len()));
    let (edge, width) = (EDGES[random.index(EDGES.len())], 1 << random.index(4));
    let patch = match random.index(16) {
        0..3 => vec![bytes[at] ^ 1 << random.index(8)],
        3..5 => vec![bytes[at].wrapping_add(random.index(17) as u8).wrapping_sub(8)],
        5 => vec![random.index(256) as u8],
        6..8 => edge.to_be_bytes()[8 - width..].to_vec(),
        8..10 => edge.to_le_bytes()[..width].to_vec(),
        10..12 => varint(edge),
        12..14 => bytes[other..].iter().copied().take(random.index(40)).collect(),
        14 => return drop(bytes.drain(at.min(other)..at.max(other))),
        _ => return drop(bytes.splice(at..at, varint(edge))),
    };
    bytes[at..].iter_mut().zip(patch).for_each(|(byte, new)| *byte = new);
}

/// Applies one change to HTTP requests, mostly beside a delimiter, where parsers tend to differ.
fn mutate_http(bytes: &mut Vec<u8>, random: &mut Random) {
    let delimiters: Vec<_> = (0..bytes.len()).filter(|&at| bytes[at].is_ascii_whitespace()).collect();
    if delimiters.is_empty() {
        return;
    }
    let at = delimiters[random.index(delimiters.len())];
    let word = HTTP_WORDS[random.index(HTTP_WORDS.len())].bytes();
    match random.index(4) {
        0 => drop(bytes.splice(at..at, word)),
        1 => drop(bytes.splice(at + 1..at + 1, word)),
        2 => drop(bytes.drain(at..=at)),
        _ => mutate(bytes, random),
    }
}

fn varint(value: u64) -> Vec<u8> {
    let mut out = Vec::new();
    skald_model::varint::put_u64(&mut out, value);
    out
}

/// Runs `mutations` inputs for each seed, unless the environment variable `SKALD_MUTATIONS` gives another number.
fn run(target: &str, mutations: u64, mutate: fn(&mut Vec<u8>, &mut Random)) {
    let body = TARGETS.iter().find(|(name, _)| *name == target).unwrap().1;
    let mutations = env::var("SKALD_MUTATIONS").map_or(mutations, |number| number.parse().unwrap());
    let seeds: Vec<_> = seeds().into_iter().filter(|(name, ..)| *name == target).collect();
    assert!(!seeds.is_empty());
    for (_, name, seed) in seeds {
        for number in 0..mutations {
            let mut bytes = seed.clone();
            let random = &mut Random::xxh3(xxh3_64(&seed) ^ number);
            (0..=random.index(4)).for_each(|_| mutate(&mut bytes, random));
            let outcome = std::panic::catch_unwind(|| body(&bytes));
            assert!(outcome.is_ok(), "mutation {number} of {target}/{name}: {}", bytes.escape_ascii());
        }
    }
}

#[test]
fn loki_chunks() {
    run("loki_chunk", 2000, mutate);
}

#[test]
fn loki_indexes() {
    run("loki_index", 2000, mutate);
}

#[test]
fn full_text_indexes() {
    run("full_text", 1000, mutate);
}

#[test]
fn directories_of_paths() {
    run("paths", 150, mutate);
}

#[test]
fn window_filters() {
    run("window_filter", 1000, mutate);
}

#[test]
fn fields_of_lines() {
    run("line_fields", 200, mutate);
}

#[test]
fn log_file() {
    run("log_file", 200, mutate);
}

#[test]
fn stored_records() {
    run("stored_record", 300, mutate);
}

#[test]
fn http_connections() {
    run("http_connection", 500, mutate_http);
}

/// The first bytes of an input are its edits, which is where a reader's faults show.
#[test]
fn pages_of_shapes() {
    run("shapes", 60, |bytes, random| bytes[1..13].iter_mut().for_each(|byte| *byte = random.index(256) as u8));
}
