//! Transactions and the retry rules.

use std::error::Error as _;
use std::pin::{Pin, pin};
use std::time::Duration;

use deadpool_postgres::Object;
use tokio_postgres::binary_copy::BinaryCopyInWriter;
use tokio_postgres::error::Severity;
use tokio_postgres::types::ToSql;
use tokio_postgres::{IsolationLevel, Row, SimpleQueryMessage};

use crate::{Client, Error, Transaction};

/// Serialization failure, deadlock, unavailable partition, node not ready: the server has rolled back.
const NO_EFFECT: [&str; 4] = ["40001", "40P01", "08006", "57P03"];

/// The driver does not expose the reported token. A server without tokens returns null.
const TOKEN: &str = "SELECT pg_catalog.current_setting('lattice.commit_token', true)";
const OUTCOME: &str = "SELECT pg_catalog.lattice_commit_outcome($1)";

/// A commit that has a token and no response.
struct InDoubt<T> {
    token: String,
    value: T,
}

/// The result of a transaction body: `Box::pin(async move { … })`.
pub type BodyFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, Error>> + Send + 'a>>;
type Values<'a> = &'a [&'a (dyn ToSql + Sync)];

/// How many replicas of a quorum table must respond.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Consistency {
    /// One replica.
    One,
    /// Two replicas.
    Two,
    /// A majority.
    Quorum,
    /// A majority in the node's region.
    LocalQuorum,
    /// Every replica.
    All,
}

/// The options of a transaction. `None` selects the session's default.
#[derive(Clone, Copy, Debug, Default)]
pub struct TxOptions {
    /// The isolation level.
    pub isolation: Option<IsolationLevel>,
    /// Rejects writes, and is retried after any lost connection.
    pub read_only: bool,
    /// The level for quorum tables.
    pub consistency: Option<Consistency>,
}

impl Client {
    /// Runs `body` and commits. It runs again after a failure that had no effect, so it must be safe to repeat.
    ///
    /// The body receives `context`, through which its future can borrow the caller's data.
    pub async fn transaction<C, T, F>(&self, options: TxOptions, context: &C, mut body: F) -> Result<T, Error>
    where
        C: ?Sized,
        F: for<'a> FnMut(&'a Transaction<'a>, &'a C) -> BodyFuture<'a, T>,
    {
        let mut attempt = 0;
        loop {
            let mut doubt = None;
            let mut result = self.attempt(options, context, &mut body, &mut doubt).await;
            if let Some(InDoubt { token, value }) = doubt {
                result = match (self.has_committed(&token).await, result) {
                    (Some(true), _) => Ok(value),
                    (Some(false), Err((Error::OutcomeUnknown(cause), _))) => Err((cause.into(), true)),
                    (_, unknown) => unknown,
                };
            }
            match result {
                Err((_, true)) if attempt < self.options.retries => {}
                result => return result.map_err(|(error, _)| error),
            }
            pause(attempt).await;
            attempt += 1;
        }
    }

    /// Asks any node. After `Some(false)` the transaction can never commit.
    async fn has_committed(&self, token: &str) -> Option<bool> {
        let options = TxOptions { read_only: true, ..TxOptions::default() };
        for attempt in 0..=self.options.retries {
            match self.attempt(options, token, &mut ask_outcome, &mut None).await {
                Err((_, true)) => pause(attempt).await,
                result => return result.ok(),
            }
        }
        None
    }

    /// An error comes with whether a retry is safe and useful. An unknown outcome sets `doubt`, if it has a token.
    async fn attempt<C, T, F>(
        &self,
        options: TxOptions,
        context: &C,
        body: &mut F,
        doubt: &mut Option<InDoubt<T>>,
    ) -> Result<T, (Error, bool)>
    where
        C: ?Sized,
        F: for<'a> FnMut(&'a Transaction<'a>, &'a C) -> BodyFuture<'a, T>,
    {
        let (mut node, mut connection) = self.acquire().await.map_err(|error| (error, true))?;
        let (mut committing, mut failed_commit) = (false, None);
        let result = async {
            let tx = begin(&mut connection, options).await?;
            let value = body(&tx, context).await?;
            // The driver reports success for the COMMIT of a failed transaction. This statement fails instead.
            let messages = tx.simple_query(if options.read_only { "SELECT" } else { TOKEN }).await?;
            committing = !options.read_only;
            if let Err(error) = tx.commit().await {
                failed_commit = token_in(&messages).map(|token| InDoubt { token, value });
                return Err(error.into());
            }
            Ok(value)
        }
        .await;
        node.failed = Some(false);
        let error = match result {
            Err(Error::Postgres(error)) => error,
            other => return other.map_err(|error| (error, false)),
        };
        let code = error.code().map_or("", |state| state.code());
        let lost = connection.is_closed() || ends_connection(&error);
        node.failed = Some(lost || code == "57P03");
        if lost {
            drop(Object::take(connection));
        }
        if code == "40003" || (lost && committing) {
            *doubt = failed_commit;
            return Err((Error::OutcomeUnknown(error), false));
        }
        let retry = lost || NO_EFFECT.contains(&code);
        Err((error.into(), retry))
    }

    /// Returns the rows of a query. It runs read-only, so it is retried after any lost connection.
    pub async fn query(&self, options: TxOptions, sql: &str, values: Values<'_>) -> Result<Vec<Row>, Error> {
        self.transaction(TxOptions { read_only: true, ..options }, &(sql, values), |tx, (sql, values)| {
            Box::pin(async move { Ok(tx.query(&tx.prepare_cached(sql).await?, values).await?) })
        })
        .await
    }

    /// Runs one statement in a transaction and returns its row count.
    pub async fn execute(&self, options: TxOptions, sql: &str, values: Values<'_>) -> Result<u64, Error> {
        self.transaction(options, &(sql, values), |tx, (sql, values)| {
            Box::pin(async move { Ok(tx.execute(&tx.prepare_cached(sql).await?, values).await?) })
        })
        .await
    }

    /// Inserts rows with COPY in one transaction. `table` is `name` or `schema.name`, unquoted.
    pub async fn bulk_insert<'v, R>(
        &self,
        options: TxOptions,
        table: &str,
        columns: &[&str],
        rows: &[R],
    ) -> Result<u64, Error>
    where
        R: AsRef<[&'v (dyn ToSql + Sync)]> + Sync,
    {
        if rows.iter().any(|row| row.as_ref().len() != columns.len()) {
            return Err(Error::InvalidArgument("each row needs one value for each column"));
        }
        let rows: Vec<Values> = rows.iter().map(AsRef::as_ref).collect();
        let names = (quote(table.split('.'), "."), quote(columns.iter().copied(), ", "));
        self.transaction(options, &(names, rows), |tx, ((table, columns), rows)| {
            Box::pin(async move {
                let described = tx.prepare(&format!("SELECT {columns} FROM {table}")).await?;
                let types: Vec<_> = described.columns().iter().map(|column| column.type_().clone()).collect();
                let sink = tx.copy_in(&format!("COPY {table} ({columns}) FROM STDIN BINARY")).await?;
                let mut writer = pin!(BinaryCopyInWriter::new(sink, &types));
                for row in rows {
                    writer.as_mut().write(row).await?;
                }
                Ok(writer.finish().await?)
            })
        })
        .await
    }
}

async fn pause(attempt: u32) {
    let longest = (10 << attempt.min(7)).min(1000);
    tokio::time::sleep(Duration::from_millis(fastrand::u64(longest / 2..=longest))).await;
}

fn ask_outcome<'a>(tx: &'a Transaction<'a>, token: &'a str) -> BodyFuture<'a, bool> {
    Box::pin(async move { Ok(tx.query_one(OUTCOME, &[&token]).await?.get(0)) })
}

fn token_in(messages: &[SimpleQueryMessage]) -> Option<String> {
    messages.iter().find_map(|message| match message {
        SimpleQueryMessage::Row(row) => row.try_get(0).ok()?.filter(|token| !token.is_empty()).map(String::from),
        _ => None,
    })
}

async fn begin(connection: &mut Object, options: TxOptions) -> Result<Transaction<'_>, Error> {
    let mut builder = connection.build_transaction();
    if options.read_only {
        builder = builder.read_only(true);
    }
    if let Some(isolation) = options.isolation {
        builder = builder.isolation_level(isolation);
    }
    let tx = builder.start().await?;
    let level = match options.consistency {
        None => return Ok(tx),
        Some(Consistency::One) => "one",
        Some(Consistency::Two) => "two",
        Some(Consistency::Quorum) => "quorum",
        Some(Consistency::LocalQuorum) => "local_quorum",
        Some(Consistency::All) => "all",
    };
    tx.batch_execute(&format!("SET LOCAL lattice.consistency = '{level}'")).await?;
    Ok(tx)
}

fn ends_connection(error: &tokio_postgres::Error) -> bool {
    error.is_closed()
        || error.source().is_some_and(|cause| cause.is::<std::io::Error>())
        || error.as_db_error().is_some_and(|e| matches!(e.parsed_severity(), Some(Severity::Fatal | Severity::Panic)))
}

fn quote<'a>(names: impl Iterator<Item = &'a str>, separator: &str) -> String {
    names.map(|name| format!("\"{}\"", name.replace('"', "\"\""))).collect::<Vec<_>>().join(separator)
}
