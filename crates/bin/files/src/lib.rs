//! Reads log files, folders and archives as people have them, for `skaldctl` and the benchmarks.
//!
//! The modules, in the order in which a file passes through them:
//!
//! - `sources`: finds the files. `names`: tells their rotation and their service from their paths.
//! - `reader`: [`Reader`], which opens files and archives. `stop` ends it early.
//! - `encoding`, `decode`: decompression, and conversion to UTF-8.
//! - `records`: recognises the format of the text, and cuts it into records. `lines` passes them on in chunks.
//! - `entries`: [`Entries`], which joins stack traces (`traces`) and gives each entry its time (`times`).
//!
//! The entries of a file depend on that file alone, so a server recognises them if they are pushed again.

mod decode;
mod encoding;
mod entries;
mod lines;
mod names;
mod reader;
mod records;
mod sources;
mod stop;
#[cfg(test)]
mod tests;
mod times;
mod traces;

pub use encoding::CodePage;
pub use entries::{Entries, Entry, EntryOptions};
pub use lines::{Chunk, without_ending};
pub use reader::{Event, LogFile, Reader, read_lines};
pub use sources::Sources;
pub use stop::Stop;
