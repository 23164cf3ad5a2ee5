//! The shared scenario. test/sdk/scenario.ts describes its output.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering::Relaxed};
use std::time::Duration;

use latticedb::tokio_postgres::{IsolationLevel, types::ToSql};
use latticedb::{Breaker, Client, Consistency, Error, Options, TxOptions};

static IDS: AtomicI32 = AtomicI32::new(1);
static STOP: AtomicBool = AtomicBool::new(false);

async fn work(db: Arc<Client>) {
    let options = TxOptions { isolation: Some(IsolationLevel::Serializable), ..TxOptions::default() };
    while !STOP.load(Relaxed) {
        let n = IDS.fetch_add(1, Relaxed);
        let transfer = db.transaction(options, &n, |tx, n| {
            Box::pin(async move {
                let update = tx.prepare_cached("update account set balance = balance + $1 where id = $2").await?;
                tx.execute(&update, &[&-1, &(n % 100)]).await?;
                tx.execute(&update, &[&1, &(100 + n % 7)]).await?;
                Ok(tx.execute(&tx.prepare_cached("insert into ledger values ($1)").await?, &[n]).await?)
            })
        });
        match transfer.await {
            Ok(_) => println!("committed {n}"),
            Err(Error::OutcomeUnknown(_)) => println!("unknown {n}"),
            Err(error) => println!("failed {n} {error:?}"),
        }
        let mut line = String::from("nodes");
        for node in db.nodes() {
            let breaker = match node.breaker {
                Breaker::Closed => "closed",
                Breaker::Open => "open",
                Breaker::HalfOpen => "half-open",
            };
            line += &format!(" {},{breaker},{}", node.address, node.requests);
        }
        println!("{line}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Error> {
    let options = Options {
        retries: 30,
        refresh_interval: Some(Duration::from_millis(500)),
        breaker_cooldown: Duration::from_millis(200),
        ..Options::default()
    };
    let db = Arc::new(Client::connect(&std::env::args().nth(1).unwrap(), options).await?);
    let defaults = TxOptions::default();
    let accounts: Vec<_> = (0..107).map(|id| (id, (id > 0).then_some("a\t\"b\",\\N\n'é"))).collect();
    let rows: Vec<[&(dyn ToSql + Sync); 3]> = accounts.iter().map(|(id, note)| [id as _, &0 as _, note as _]).collect();
    db.bulk_insert(defaults, "public.account", &["id", "balance", "Note"], &rows).await?;
    for (label, consistency) in [("level", Some(Consistency::One)), ("default", None)] {
        let rows = db.query(TxOptions { consistency, ..defaults }, "show lattice.consistency", &[]).await?;
        println!("{label} {}", rows[0].get::<_, &str>(0));
    }
    let count = "select count(*) from pg_prepared_statements where strpos(statement, $1) > 0";
    println!("prepared {}", db.query(defaults, count, &[&"strpos"]).await?[0].get::<_, i64>(0));
    let swallow =
        db.transaction(defaults, &(), |tx, _| Box::pin(async move { Ok(tx.batch_execute("select 1 / 0").await.ok()) }));
    if swallow.await.is_err() {
        println!("swallowed error");
    }
    println!("ready");
    let workers: Vec<_> = (0..8).map(|_| tokio::spawn(work(db.clone()))).collect();
    tokio::task::spawn_blocking(|| std::io::stdin().lines().count()).await.unwrap();
    STOP.store(true, Relaxed);
    for worker in workers {
        worker.await.unwrap();
    }
    Ok(())
}
