//! The memory of a process as a budget, from which pushes, queries, tails and folds take what they need.
//!
//! Code that keeps what users send or ask for holds a [`Share`] of the [`Memory`] and says how large it is. When memory
//! runs short the largest query is ended, before small ones or pushes suffer; a push waits meanwhile. Small shares find
//! room to the last: a part of the budget is only for them.
//!
//! Shares are estimates. Memory that they miss is known from outside ([`Memory::observe`]) and counts as well.
//!
//! Not here: clocks (who waits says for how long), where the limit comes from, what the allocator does.
mod budget;
mod part;
mod pool;
mod share;
mod shortage;

pub use budget::Memory;
pub use part::Part;
pub use share::Share;
pub use shortage::Shortage;

#[cfg(test)]
mod tests;
