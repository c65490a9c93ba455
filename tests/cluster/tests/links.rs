//! Checks that each role's binary links only the code of that role. Reads the symbol tables directly, so that no
//! external tool is needed.

use std::{collections::BTreeSet, ffi::CStr, fs};

use skald_testkit::{Binaries, Service};

/// Crates that only some roles need. LogQL and the object store clients are in every binary, because all of them parse
/// selectors and validate the object store in their configuration.
const CRATES: [&str; 15] = [
    "skald_cache",
    "skald_catalog",
    "skald_wal",
    "skald_memtable",
    "skald_segment",
    "skald_distributor",
    "skald_ingester",
    "skald_querier",
    "skald_query_frontend",
    "skald_query_scheduler",
    "skald_index_gateway",
    "skald_compactor",
    "skald_rules",
    "skald_ruler",
    "skald_kafka",
];

/// Returns the [`CRATES`] that a role's binary must contain. Roles that read the object store locate the catalog at
/// startup.
fn needed(service: Service) -> &'static [&'static str] {
    match service {
        Service::Distributor => &["skald_distributor"],
        Service::Ingester => &["skald_ingester", "skald_wal", "skald_memtable", "skald_segment", "skald_catalog"],
        Service::Querier => &["skald_querier", "skald_segment", "skald_cache", "skald_catalog"],
        Service::QueryFrontend => &["skald_query_frontend", "skald_cache"],
        Service::QueryScheduler => &["skald_query_scheduler"],
        Service::IndexGateway => &["skald_index_gateway", "skald_segment", "skald_catalog"],
        Service::Compactor => &["skald_compactor", "skald_segment", "skald_catalog"],
        Service::Ruler => &["skald_ruler", "skald_rules", "skald_catalog"],
        Service::Kafka => &["skald_kafka", "skald_distributor"],
        Service::AllInOne => &CRATES,
    }
}

/// Reads an unsigned little-endian integer of `len` bytes at offset `at`.
fn number(bytes: &[u8], at: usize, len: usize) -> usize {
    let mut wide = [0; 8];
    wide[..len].copy_from_slice(&bytes[at..at + len]);
    usize::try_from(u64::from_le_bytes(wide)).expect("a 64-bit machine")
}

/// Names of the functions in the symbol table of a 64-bit little-endian ELF file.
fn functions(elf: &[u8]) -> Vec<&str> {
    const SYMBOL_TABLE: usize = 2;
    const FUNCTION: u8 = 2;
    assert_eq!(&elf[..6], b"\x7fELF\x02\x01", "a 64-bit little-endian ELF file");
    let (table, size, count) = (number(elf, 0x28, 8), number(elf, 0x3a, 2), number(elf, 0x3c, 2));
    // A section's type, linked section, offset and length.
    let section = |index: usize| {
        let at = table + index * size;
        (number(elf, at + 4, 4), number(elf, at + 40, 4), number(elf, at + 24, 8), number(elf, at + 32, 8))
    };
    let symbols = (0..count).map(section).find(|(kind, ..)| *kind == SYMBOL_TABLE);
    let (_, names, offset, len) = symbols.expect("a program that is not stripped");
    let (_, _, names, names_len) = section(names);
    let names = &elf[names..names + names_len];
    let symbols = elf[offset..offset + len].as_chunks::<24>().0.iter().map(<[u8; 24]>::as_slice);
    let defined = symbols.filter(|symbol| symbol[4] & 0xf == FUNCTION && number(symbol, 6, 2) != 0);
    let name = |symbol: &[u8]| {
        let rest = &names[number(symbol, 0, 4)..];
        CStr::from_bytes_until_nul(rest).expect("a terminated name").to_str().expect("ASCII names")
    };
    defined.map(name).collect()
}

/// Returns the [`CRATES`] that define any of `functions`.
fn found(functions: &[&str]) -> BTreeSet<&'static str> {
    let defining: BTreeSet<_> = functions.iter().filter_map(|function| crate_of(function)).collect();
    CRATES.into_iter().filter(|name| defining.contains(name)).collect()
}

/// Returns the crate that defines a function or an inherent method: the first one in its symbol. Later crates only give type
/// arguments, or have compiled the copy. Demangling all symbols would take minutes.
fn crate_of(symbol: &str) -> Option<&str> {
    let (nesting, rest) = symbol.strip_prefix("_R")?.split_once("Cs")?;
    // These mark the methods of traits. A role also formats and drops the shared types of crates that it never calls.
    if nesting.contains(['X', 'Y']) {
        return None;
    }
    let (_hash, rest) = rest.split_once('_')?;
    let (length, rest) = rest.split_at(rest.find(|c: char| !c.is_ascii_digit())?);
    rest.get(..length.parse().ok()?)
}

#[test]
fn programs_hold_their_role_and_nothing_else() {
    let binaries = Binaries::locate().expect("programs");
    for service in Service::ALL.into_iter().chain([Service::Kafka]) {
        let program = fs::read(binaries.path(service)).expect("a program per service");
        let needed: BTreeSet<_> = needed(service).iter().copied().collect();
        assert_eq!(found(&functions(&program)), needed, "{}", service.name());
    }
    let everything = fs::read(binaries.all_in_one()).expect("the program with every role");
    assert_eq!(found(&functions(&everything)), BTreeSet::from(CRATES));
}

#[test]
fn reads_the_symbols_of_this_program() {
    let own = fs::read(std::env::current_exe().expect("a path")).expect("this program");
    let functions = functions(&own);
    assert!(functions.iter().any(|name| name.contains("reads_the_symbols_of_this_program")));
    assert!(functions.iter().any(|name| crate_of(name) == Some("skald_testkit")));
    assert!(!found(&functions).contains("skald_wal"));
}
