//! Reads log files, folders and archives as people have them, for `skaldctl` and the benchmarks.
//!
//! The modules, in the order in which a file passes through them:
//!
//! - `sources`, `exclude`: find the files. `names`: what their paths say about their rotation and their service.
//! - `reader`: [`Reader`], which reports `events`. `stop` ends it early.
//! - `content`: the steps for one file. `archives` and `encoding` unpack it, `charset` converts it to UTF-8,
//!   and `zeros` and `growing` leave out what is no line.
//! - `records`: recognises the format of the text, and cuts it into records. `lines` passes them on in chunks.
//! - `sample`: decides once how the file states its `times`, within the user's `options`.
//! - `rotation`: decides its stream.
//! - `entries`: [`Entries`], which joins lines (`traces`, `bodies`), gives each entry its time, lists each `assumption`,
//!   and counts the `unreadable` characters.
//!
//! The entries of a file depend on that file alone, so a server recognises them if they are pushed again.
//!
//! Not here: servers, labels and the terminal.

mod archives;
mod assumption;
mod bodies;
mod charset;
mod content;
mod encoding;
mod entries;
mod events;
mod exclude;
mod growing;
mod lines;
mod names;
mod options;
mod reader;
mod records;
mod rotation;
mod sample;
mod sources;
mod stop;
#[cfg(test)]
mod tests;
mod times;
mod traces;
mod unreadable;
mod zeros;

pub use assumption::Assumption;
pub use charset::Charset;
pub use encoding::CodePage;
pub use entries::{Entries, Entry};
pub use events::{Event, LeftOut, LogFile, Reason};
pub use exclude::Exclude;
pub use lines::{Chunk, without_ending};
pub use options::EntryOptions;
pub use reader::{Reader, read_lines};
pub use sources::Sources;
pub use stop::Stop;
pub use unreadable::Unreadable;
