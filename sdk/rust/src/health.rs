//! Health checks of one node, on a connection of their own, so that a long query is never taken for a dead node.

use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};

use deadpool_postgres::Connect;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::{AbortHandle, JoinHandle};
use tokio::time::{sleep, timeout};
use tokio_postgres::{Client, Config, Error};

use crate::balancer::Balancer;
use crate::client::lock;

pub(crate) const INTERVAL: Duration = Duration::from_millis(250);
const SILENCE_LIMIT: Duration = Duration::from_millis(1500);
const UNSUPPORTED_REST: Duration = Duration::from_secs(600);
const NEAR_LIMIT: Duration = Duration::from_millis(15);
const DISTANCE_SAMPLES: u64 = 8;
const REQUEST: u64 = (8 << 32) + 80_890_001;

/// In the order of preference.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Condition {
    Well,
    Shedding,
    Unavailable,
}

/// The tasks that drive a node's connections.
pub(crate) type Connections = Arc<Mutex<Vec<AbortHandle>>>;

#[derive(Default)]
pub(crate) struct Health {
    pub watched: bool,
    pub condition: Option<Condition>,
    pub quickest: Option<Duration>,
    pub connections: Connections,
    samples: u64,
}

impl Health {
    pub fn note(&mut self, condition: Option<Condition>, took: Duration) {
        self.condition = condition;
        if condition == Some(Condition::Well) {
            self.quickest = Some(took.min(self.quickest.unwrap_or(took)));
            self.samples += 1;
        }
    }

    pub fn is_far(&self, nearest: Duration) -> bool {
        self.samples >= DISTANCE_SAMPLES && self.quickest > Some(nearest + NEAR_LIMIT)
    }
}

/// Checks a node for as long as the client is in use.
pub(crate) async fn watch(balancer: Weak<Mutex<Balancer>>, address: String) {
    let mut channel = None;
    loop {
        let start = Instant::now();
        let (condition, pause) = match timeout(SILENCE_LIMIT, check(&mut channel, &address)).await {
            Ok(Ok(b'W')) => (Some(Condition::Well), INTERVAL),
            Ok(Ok(b'S')) => (Some(Condition::Shedding), INTERVAL),
            Ok(Ok(code)) if code != b'U' => (None, UNSUPPORTED_REST),
            // A refusal is no silence: a node that drains still serves its sessions.
            Ok(Err(error)) if error.kind() != ErrorKind::HostUnreachable => (None, INTERVAL),
            _ => (Some(Condition::Unavailable), INTERVAL),
        };
        channel = channel.filter(|_| condition.is_some());
        if !balancer.upgrade().is_some_and(|balancer| lock(&balancer).note(&address, condition, start.elapsed())) {
            return;
        }
        sleep(pause).await;
    }
}

/// The channel stays open only after a response.
async fn check(channel: &mut Option<TcpStream>, address: &str) -> io::Result<u8> {
    let mut stream = match channel.take() {
        Some(stream) => stream,
        None => TcpStream::connect(address).await?,
    };
    stream.write_u64(REQUEST).await?;
    let code = stream.read_u8().await?;
    *channel = Some(stream);
    Ok(code)
}

/// Registers its connections, so that the client can end them when it leaves their node.
pub(crate) struct Watched<C>(pub C, pub Connections);

type Connecting<'a> = Pin<Box<dyn Future<Output = Result<(Client, JoinHandle<()>), Error>> + Send + 'a>>;

impl<C: Connect> Connect for Watched<C> {
    fn connect(&self, config: &Config) -> Connecting<'_> {
        let connecting = self.0.connect(config);
        Box::pin(async move {
            let (client, task) = connecting.await?;
            let mut tasks = lock(&self.1);
            tasks.retain(|task| !task.is_finished());
            tasks.push(task.abort_handle());
            Ok((client, task))
        })
    }
}
