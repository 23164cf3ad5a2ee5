//! LatticeDB client: node discovery, load balancing and safe retries over tokio-postgres.
#![warn(missing_docs)]

mod balancer;
mod client;
mod health;
mod tokens;
mod transaction;

pub use balancer::{Breaker, NodeStatus};
pub use client::{Client, Options};
pub use deadpool_postgres::Transaction;
pub use tokio_postgres;
pub use transaction::{BodyFuture, Consistency, TxOptions};

/// The error of a call.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A write may or may not have committed. Check before repeating it.
    #[error("the outcome of the transaction is unknown")]
    OutcomeUnknown(#[source] tokio_postgres::Error),
    /// No node accepted a connection, or all circuit breakers are open. The call had no effect.
    #[error("no node is available")]
    Unavailable(#[source] Option<deadpool_postgres::PoolError>),
    /// An error of the server or the driver.
    #[error(transparent)]
    Postgres(#[from] tokio_postgres::Error),
    /// A transaction body's own error. The transaction was rolled back.
    #[error(transparent)]
    Application(#[from] Box<dyn std::error::Error + Send + Sync>),
    /// An unusable option or argument.
    #[error("{0}")]
    InvalidArgument(&'static str),
}
