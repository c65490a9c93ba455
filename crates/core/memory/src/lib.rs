//! A per-process memory budget shared by connections, pushes, queries, live tails and folds.
//!
//! Code that buffers user data holds a [`Share`] of the [`Memory`] and reports its size. When memory runs short, the
//! [`Owner`] whose queries hold the most loses its largest query, before small queries or pushes are affected; pushes wait
//! meanwhile. Part of the budget is reserved for small shares, and no owner can fill any other part.
//!
//! Shares are estimates. Memory that they miss is reported through [`Memory::observe`] and also counts. Caches are the
//! exception: they never keep a share from growing, and [shrink](Memory::shrink_caches) when it does.
//!
//! Not here: clocks (callers set their own timeouts), the source of the limit, and the allocator.
mod budget;
mod caches;
mod grace_period;
mod owners;
mod part;
mod pool;
mod share;
mod shortage;

pub use budget::Memory;
pub use caches::{Shrinkable, UseMark};
pub use owners::Owner;
pub use part::Part;
pub use share::Share;
pub use shortage::Shortage;

#[cfg(test)]
mod tests;
