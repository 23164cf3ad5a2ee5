//! Opens connections whose commits carry a token.

use std::future::Future;
use std::pin::Pin;

use deadpool_postgres::Connect;
use tokio::task::JoinHandle;
use tokio_postgres::error::SqlState;
use tokio_postgres::{Client, Config, Error};

type Connecting<'a> = Pin<Box<dyn Future<Output = Result<(Client, JoinHandle<()>), Error>> + Send + 'a>>;

/// Goes without tokens if the server is a pooler such as PgBouncer, which rejects their option.
pub(crate) struct WithTokens<C>(pub C);

impl<C: Connect> Connect for WithTokens<C> {
    fn connect(&self, config: &Config) -> Connecting<'_> {
        let (plain, mut with_tokens) = (config.clone(), config.clone());
        with_tokens.options(format!("-c lattice.commit_tokens=on {}", config.get_options().unwrap_or_default()));
        Box::pin(async move {
            match self.0.connect(&with_tokens).await {
                Err(error) if error.code() == Some(&SqlState::PROTOCOL_VIOLATION) => self.0.connect(&plain).await,
                result => result,
            }
        })
    }
}
