//! Moves money between two accounts: `cargo run --example transfer postgres://lattice@127.0.0.1:7432/lattice`

use latticedb::tokio_postgres::{IsolationLevel, types::ToSql};
use latticedb::{Client, Error, Options, TxOptions};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Error> {
    let url = std::env::args().nth(1).expect("a connection string");
    let db = Client::connect(&url, Options::default()).await?;
    let defaults = TxOptions::default();
    db.execute(defaults, "create table wallet (id int primary key, balance int not null)", &[]).await?;
    let rows: [[&(dyn ToSql + Sync); 2]; 2] = [[&1, &100], [&2, &100]];
    db.bulk_insert(defaults, "wallet", &["id", "balance"], &rows).await?;
    let serializable = TxOptions { isolation: Some(IsolationLevel::Serializable), ..defaults };
    let transfer = db.transaction(serializable, &30, |tx, amount| {
        Box::pin(async move {
            let update = tx.prepare_cached("update wallet set balance = balance + $1 where id = $2").await?;
            for (id, change) in [(1, -amount), (2, *amount)] {
                tx.execute(&update, &[&change, &id]).await?;
            }
            Ok(())
        })
    });
    match transfer.await {
        Err(Error::OutcomeUnknown(_)) => println!("check the balances before repeating the transfer"),
        other => other?,
    }
    let rows = db.query(defaults, "select balance from wallet where id = $1", &[&2]).await?;
    println!("balance: {}", rows[0].get::<_, i32>(0));
    db.execute(defaults, "drop table wallet", &[]).await?;
    Ok(())
}
