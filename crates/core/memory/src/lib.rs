//! A per-process memory budget shared by pushes, queries, live tails and folds.
//!
//! Code that buffers user data holds a [`Share`] of the [`Memory`] and reports its size. When memory runs short, the
//! largest query is evicted before small queries or pushes are affected; pushes wait meanwhile. Part of the budget is
//! reserved for small shares.
//!
//! Shares are estimates. Memory that they miss is reported through [`Memory::observe`] and also counts.
//!
//! Not here: clocks (callers set their own timeouts), the source of the limit, and the allocator.
mod budget;
mod grace_period;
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
